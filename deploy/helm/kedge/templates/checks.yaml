{{- /* Refuses values that contradict each other or the installed release. This file renders nothing. */ -}}
{{- $name := include "kedge.name" . }}
{{- $backup := .Values.backup }}
{{- $restore := .Values.restore }}
{{- $restoring := include "kedge.restoring" . }}

{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail (printf "the name %s must start with a letter and have at most 40 letters, digits and dashes: set fullnameOverride" $name) }}
{{- end }}

{{- /* All charts of a release share the map .Release. */}}
{{- if hasKey .Release "HasKedge" }}
{{- fail "this release has the kedge chart twice, and each Service would select the members of both: install one as a release of its own" }}
{{- end }}
{{- $_ := set .Release "HasKedge" true }}

{{- if and (not (kindIs "string" .Values.image.tag)) (contains "." (toJson .Values.image.tag)) }}
{{- fail "put image.tag in quotes: YAML reads a tag such as 1.10 as the number 1.1" }}
{{- end }}

{{- range $key, $value := .Values.tls.existing }}
{{- if ne (eq $.Values.tls.source "existing") (ne $value "") }}
{{- fail (printf "tls.existing.%s and tls.source=existing must be set together" $key) }}
{{- end }}
{{- end }}
{{- if and .Values.tls.certManager.issuerRef (ne .Values.tls.source "certManager") }}
{{- fail "tls.certManager.issuerRef needs tls.source=certManager" }}
{{- end }}
{{- if and (eq .Values.tls.source "certManager") (not .Values.tls.certManager.issuerRef) }}
{{- $ca := lookup "v1" "Secret" .Release.Namespace (printf "%s-ca" $name) }}
{{- if eq (dig "metadata" "annotations" "helm.sh/resource-policy" "" $ca) "keep" }}
{{- fail (printf "cert-manager cannot create a new CA while the Secret %s-ca has the chart's: stop the cluster, and delete that Secret" $name) }}
{{- end }}
{{- end }}

{{- if include "kedge.passwordSecret" . }}
{{- range .Values.env }}
{{- if has .name (list "ETCDCTL_USER" "ETCDCTL_PASSWORD") }}
{{- fail (printf "auth.rootPasswordSecret sets %s: remove it from env" .name) }}
{{- end }}
{{- end }}
{{- else if and (ne .Values.tls.source "none") (not (include "kedge.requiresClientCertificates" .)) }}
{{- fail "tls.requireClientCertificates=false needs auth.rootPasswordSecret, or anyone could read and change all data" }}
{{- else if ne ((.Values.auth).rootPasswordKey | default "password") "password" }}
{{- fail "auth.rootPasswordKey needs auth.rootPasswordSecret" }}
{{- end }}

{{- if and (eq $backup.destination "bucket") (not $backup.bucket.url) }}
{{- fail "backup.destination=bucket needs backup.bucket.url" }}
{{- end }}
{{- if and $backup.bucket.url (ne $backup.destination "bucket") }}
{{- fail "backup.bucket.url needs backup.destination=bucket" }}
{{- end }}
{{- if and $backup.volume.existingClaim (not (include "kedge.hasBackupVolume" .)) }}
{{- fail "backup.volume.existingClaim needs backup.destination=volume or backup.cronJob.enabled" }}
{{- end }}
{{- if and $backup.encryptTo (include "kedge.hasCronJob" .) }}
{{- fail "backup.encryptTo does not encrypt the CronJob's snapshots: unset it or backup.cronJob.enabled" }}
{{- end }}
{{- if and (or $backup.encryptTo $backup.walInterval) (eq $backup.destination "none") }}
{{- fail "backup.encryptTo and backup.walInterval need a backup.destination" }}
{{- end }}

{{- if include "kedge.text" $restore.id }}
{{- if and (not $restore.from) (eq $backup.destination "none") }}
{{- fail "restore.id needs a backup.destination or restore.from" }}
{{- end }}
{{- if and (include "kedge.restoresFromBackupVolume" .) (not (include "kedge.hasBackupVolume" .)) }}
{{- fail "restore.from must be an s3:// URL or a path under /var/lib/kedge/, unless backup.destination is volume or backup.cronJob.enabled is true" }}
{{- end }}
{{- else if or $restore.from $restore.at $restore.backup $restore.lineage }}
{{- fail "restore.from, restore.at, restore.backup and restore.lineage need restore.id" }}
{{- end }}

{{- if and .Values.monitoring.alerts.enabled (not .Values.monitoring.serviceMonitor.enabled) }}
{{- fail "monitoring.alerts needs monitoring.serviceMonitor, which sets the job label that the alerts select" }}
{{- end }}

{{- $earlier := include "kedge.earlierRestores" . | fromJson }}
{{- $source := get $earlier (include "kedge.text" $restore.id) }}
{{- if and $source (ne $source (include "kedge.restoreSource" .)) }}
{{- fail "the restore values have changed, but restore.id has not: choose a new restore.id to restore again" }}
{{- end }}
{{- /* `helm upgrade --reuse-values` and values files keep the choice of the last restore, which may be months old. */}}
{{- $last := regexReplaceAll "-[0-9]+$" (include "kedge.record" (list . "-finished") | fromJson | dig "FINISHED_TOKEN" "") "" }}
{{- $chosen := list }}
{{- range list "from" "at" "backup" "lineage" }}{{ if get $restore . }}{{ $chosen = append $chosen (printf "restore.%s=" .) }}{{ end }}{{ end }}
{{- if and $restoring $chosen (eq (get $earlier $last) (include "kedge.restoreSource" .)) (ne (include "kedge.text" (get $restore "sameAs")) $last) }}
{{- fail (printf "the restore values are still those of the restore %s: set %s for the latest backup, or restore.sameAs=%s to repeat that choice" $last (join "," $chosen) $last) }}
{{- end }}

{{- $installed := include "kedge.installed" . | fromJson }}
{{- if $installed }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $running := or $set.spec.replicas (dig "status" "replicas" 0 $set) }}
{{- if and $restoring $running }}
{{- fail "a restore needs a stopped cluster: upgrade with stopped=true, wait until the pods are gone, and try again" }}
{{- end }}
{{- if and (not $restoring) (lt (int .Values.replicas) (int $installed.replicas)) (or .Values.stopped (not $running)) }}
{{- fail (printf "replicas cannot be lowered while the cluster is stopped, except in a restore: keep replicas=%d until it runs" (int $installed.replicas)) }}
{{- end }}
{{- if and (not $restoring) (ne (eq $installed.tls "none") (eq .Values.tls.source "none")) }}
{{- fail "turning TLS on or off changes the members' peer URLs, which only a restore can do" }}
{{- end }}
{{- if and $running (ne $installed.tls .Values.tls.source) (ne .Values.tls.source "existing") }}
{{- fail "a new tls.source brings a new CA, which the running members would reject: first upgrade with stopped=true" }}
{{- end }}
{{- if ne (toJson $installed.storage) (include "kedge.storage" .) }}
{{- fail "Kubernetes cannot change a StatefulSet's storage: keep these values, and resize each PersistentVolumeClaim instead" }}
{{- end }}
{{- else if .Release.IsInstall }}
{{- range $i := until 7 }}
{{- $claim := printf "data-%s-%d" $name $i }}
{{- $exists := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
{{- if and $exists $restoring (not $.Values.bootstrap) }}
{{- fail "bootstrap=false reuses the data on the volumes, but restore.id would replace it: unset one of them" }}
{{- end }}
{{- if and $exists $.Values.bootstrap }}
{{- fail (printf "the volume %s of an earlier release exists: set bootstrap=false to reuse the volumes, or delete them" $claim) }}
{{- end }}
{{- end }}
{{- else }}
{{- $sets := lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
{{- range $sets.items }}
{{- if and (hasKey (.metadata.annotations | default dict) "kedge/installed") (eq (dig "labels" "app.kubernetes.io/instance" "" .metadata) $.Release.Name) }}
{{- fail (printf "a new name would replace the members and their volumes: set fullnameOverride=%s" .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}

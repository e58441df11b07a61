{{- $name := include "kedge.name" . }}
{{- $scheme := include "kedge.scheme" . }}
{{- $tls := eq $scheme "https" }}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 }}
{{- $peerURL := include "kedge.url" (list . "$(POD_NAME)" 2380) }}
{{- $clientURL := include "kedge.url" (list . "$(POD_NAME)" 2379) }}
{{- $backup := .Values.backup }}
{{- $restore := .Values.restore }}
{{- $restoreID := include "kedge.text" $restore.id }}
{{- $restoreMountsBackups := or (eq $backup.destination "volume") (include "kedge.restoresFromBackupVolume" .) }}
{{- $restores := include "kedge.restores" . | fromJson }}
{{- $installed := merge (include "kedge.defaults" . | fromJson) (dict "replicas" .Values.replicas "tls" .Values.tls.source) }}
{{- $_ := set $installed "restores" $restores }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kedge.metadata" (list . "") | nindent 2 }}
  annotations:
    # The next upgrade compares its values with these.
    kedge/installed: {{ toJson $installed | quote }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ ternary 0 .Values.replicas .Values.stopped }}
  # OrderedReady would deadlock: the first member is not ready until the second has started.
  podManagementPolicy: Parallel
  # Without the partition, a pod that you delete during an update comes back with the old template, and so without the fix.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "kedge.memberLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kedge.memberLabels" . | nindent 8 }}
        {{- with merge (dict) .Values.podLabels (.Values.commonLabels | default dict) }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        kubectl.kubernetes.io/default-container: kedge
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "kedge.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 3600 | int }}
      {{- $members := dict "matchLabels" (include "kedge.memberLabels" . | fromYaml) }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members }}
      {{- $affinity := .Values.affinity | default dict }}
      affinity:
        {{- with $affinity }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- if not (hasKey $affinity "podAntiAffinity") }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ toJson $term }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ toJson $term }}}
          {{- end }}
        {{- end }}
      topologySpreadConstraints:
        {{- $zones := dict "maxSkew" 1 "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" "ScheduleAnyway" }}
        {{- range .Values.topologySpreadConstraints | default (list $zones) }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $members) | toJson }}
        {{- end }}
      {{- if $restoreID }}
      initContainers:
        - name: restore
          {{- include "kedge.containerSettings" . | nindent 10 }}
          command:
            - /bin/sh
            - -c
            - |
              {{- .Files.Get "scripts/restore.sh" | trim | nindent 14 }}
            - restore.sh
          args:
            {{- if and $restore.from (not (include "kedge.restoresFromBackupVolume" .)) }}
            - {{ quote $restore.from }}
            {{- else if $restore.from }}
            - {{ printf "/backup/%s" $restore.from | quote }}
            {{- else }}
            - {{ include "kedge.backupDir" . | quote }}
            {{- end }}
            {{- range $flag, $value := pick $restore "at" "backup" "lineage" }}
            {{- if $value }}
            - {{ printf "--%s=%s" $flag $value | quote }}
            {{- end }}
            {{- end }}
            {{- if $restore.allowIncomplete }}
            - --allow-incomplete
            {{- end }}
            {{- if include "kedge.passwordSecret" . }}
            # The backup may have another root password. The member sets the Secret's before it serves.
            - --disable-auth
            {{- end }}
            {{- if $restore.identitySecret }}
            - --identity=/etc/kedge/identity/identity
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: RESTORE_ID, value: {{ quote $restoreID }}}
            - {name: PEER_URL, value: {{ quote $peerURL }}}
            - {name: VOLUME, value: /var/lib/kedge}
            - {name: CLUSTER_ENDPOINT, value: {{ include "kedge.endpoint" . | quote }}}
            - {name: TMPDIR, value: /var/lib/kedge}
            {{- include "kedge.clientEnv" (list . (include "kedge.url" (list . (printf "%s-0" $name) 2379))) | nindent 12 }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          envFrom:
            - configMapRef: {name: {{ $name }}-bootstrap, optional: true}
            - configMapRef: {name: {{ $name }}-finished, optional: true}
            {{- with $backup.bucket.credentialsSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kedge}
            {{- if $tls }}
            - {name: admin, mountPath: /etc/kedge/admin, readOnly: true}
            {{- end }}
            {{- if $restoreMountsBackups }}
            - {name: backup, mountPath: /backup, readOnly: true}
            {{- end }}
            {{- if $restore.identitySecret }}
            - {name: identity, mountPath: /etc/kedge/identity, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      {{- end }}
      containers:
        - name: kedge
          {{- include "kedge.containerSettings" . | nindent 10 }}
          command:
            - /bin/sh
            - -c
            - |
              {{- include "kedge.script" (list . "start.sh") | nindent 14 }}
            - start.sh
          args:
            - --name=$(POD_NAME)
            - {{ printf "--cluster-name=%s" (.Values.clusterName | default (include "kedge.job" . | trunc 63)) | quote }}
            - --data-dir=/var/lib/kedge/data
            - --listen-peer-urls={{ $scheme }}://{{ $any }}:2380
            - --listen-client-urls={{ $scheme }}://{{ $any }}:2379
            - --listen-metrics-urls=http://{{ $any }}:2381
            - --initial-advertise-peer-urls={{ $peerURL }}
            - --advertise-client-urls={{ $clientURL }}
            - --self-heal={{ ternary "replace" "repair" .Values.replaceLostMembers }}
            {{- if $tls }}
            {{- range list "" "peer-" }}
            - --{{ . }}cert-file=/etc/kedge/member/tls.crt
            - --{{ . }}key-file=/etc/kedge/member/tls.key
            {{- if or . (include "kedge.requiresClientCertificates" $) }}
            - --{{ . }}trusted-ca-file=/etc/kedge/member/ca.crt
            - --{{ . }}client-cert-auth
            {{- end }}
            {{- end }}
            # The common name keeps clients off the peer port. Reverse DNS cannot, because it lags behind a pod's address.
            - {{ printf "--peer-cert-allowed-cn=%s" (include "kedge.memberCommonName" .) | quote }}
            - --peer-skip-client-san-verification
            {{- end }}
            {{- with include "kedge.backupDir" . }}
            - {{ printf "--backup-dir=%s" . | quote }}
            - {{ printf "--backup-schedule=%s" $backup.schedule | quote }}
            - --backup-keep={{ include "kedge.backupKeep" $ }}
            {{- end }}
            {{- with include "kedge.walInterval" . }}
            - --backup-log={{ . }}
            {{- end }}
            {{- with $backup.encryptTo }}
            - --backup-encrypt={{ join "," . }}
            {{- end }}
            {{- /* A new member that cannot be scheduled must not take the only place for a learner. */}}
            {{- $defaults := dict "max-learners" 2 }}
            {{- if and (include "kedge.backupDir" .) (include "kedge.newBackupDefaults" .) }}
            {{- $_ := set $defaults "backup-compress" "zstd" }}
            {{- end }}
            {{- range $flag, $value := merge (dict) .Values.flags $defaults }}
            - {{ printf "--%s=%s" $flag (include "kedge.text" $value) | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: VOLUME, value: /var/lib/kedge}
            {{- with $restoreID }}
            - {name: RESTORE_ID, value: {{ quote . }}}
            {{- end }}
            - {name: CLUSTER_ENDPOINT, value: {{ include "kedge.endpoint" . | quote }}}
            - {name: READY_DOMAIN, value: {{ $name }}-ready.{{ .Release.Namespace }}.svc}
            {{- include "kedge.clientEnv" (list . $clientURL) | nindent 12 }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          envFrom:
            - configMapRef: {name: {{ $name }}}
            - configMapRef: {name: {{ $name }}-bootstrap, optional: true}
            - configMapRef: {name: {{ $name }}-finished, optional: true}
            {{- with $backup.bucket.credentialsSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # The StatefulSet controller ignores the disruption budget, and deletes a pod even while another member is down.
          lifecycle:
            preStop:
              exec:
                command:
                  - /bin/sh
                  - -c
                  - |
                    {{- .Files.Get "scripts/pre-stop.sh" | trim | nindent 20 }}
          # The startup probe allows time for a repair or a large database. A member that fails a probe does not wait for the quorum.
          startupProbe:
            {{- include "kedge.probe" (list . "startup" "/livez" (dict "periodSeconds" 5 "failureThreshold" 120)) | nindent 12 }}
            terminationGracePeriodSeconds: 30
          livenessProbe:
            {{- include "kedge.probe" (list . "liveness" "/livez" (dict "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 6)) | nindent 12 }}
            terminationGracePeriodSeconds: 30
          readinessProbe:
            {{- include "kedge.probe" (list . "readiness" "/readyz" (dict "periodSeconds" 5 "timeoutSeconds" 5 "failureThreshold" 2)) | nindent 12 }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kedge}
            {{- if $tls }}
            - {name: member, mountPath: /etc/kedge/member, readOnly: true}
            - {name: admin, mountPath: /etc/kedge/admin, readOnly: true}
            {{- end }}
            {{- if eq $backup.destination "volume" }}
            - {name: backup, mountPath: /backup}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- if $tls }}
        {{- include "kedge.certificateVolume" (list . "member" false) | nindent 8 }}
        {{- include "kedge.certificateVolume" (list . "admin" false) | nindent 8 }}
        {{- end }}
        {{- if $restoreMountsBackups }}
        {{- include "kedge.backupVolume" . | nindent 8 }}
        {{- end }}
        {{- if and $restoreID $restore.identitySecret }}
        # It is optional so that the private key can be deleted after the restore.
        - name: identity
          secret: {secretName: {{ quote $restore.identitySecret }}, defaultMode: 0440, optional: true}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ (include "kedge.storage" . | fromJson).size }}}}

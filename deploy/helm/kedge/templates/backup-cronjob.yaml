{{- if include "kedge.hasCronJob" . }}
{{- /* The script and the Job's limits come from the plain manifests. */}}
{{- $file := .Files.Get "files/backup.yaml" | splitList "\n---\n" | last | fromYaml }}
{{- $plain := $file.spec | required "files/backup.yaml is missing: copy the chart with cp -RL" }}
{{- $container := first $plain.jobTemplate.spec.template.spec.containers }}
{{- $cronJob := .Values.backup.cronJob }}
{{- $tls := ne .Values.tls.source "none" }}
{{- $labels := merge (include "kedge.releaseLabels" . | fromYaml) (dict "app.kubernetes.io/component" "backup") (.Values.commonLabels | default dict) }}
{{- $endpoints := list }}
{{- range $i := until (int .Values.replicas) }}
{{- $endpoints = append $endpoints (include "kedge.url" (list $ (printf "%s-%d" (include "kedge.name" $) $i) 2379)) }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "kedge.metadata" (list . "-backup") | nindent 2 }}
spec:
  {{- /* `helm upgrade --reuse-values` of an older release lacks the defaults in values.yaml. */}}
  schedule: {{ $cronJob.schedule | default $plain.schedule | quote }}
  suspend: {{ .Values.stopped }}
  {{- omit $plain "schedule" "jobTemplate" | toYaml | nindent 2 }}
  jobTemplate:
    metadata:
      labels: {{ toJson $labels }}
    spec:
      {{- omit $plain.jobTemplate.spec "template" | toYaml | nindent 6 }}
      template:
        metadata:
          labels: {{ toJson $labels }}
        spec:
          restartPolicy: Never
          {{- include "kedge.podSettings" . | nindent 10 }}
          {{- with (.Values.affinity).nodeAffinity }}
          affinity: {nodeAffinity: {{ toJson . }}}
          {{- end }}
          containers:
            - name: backup
              {{- include "kedge.containerSettings" . | nindent 14 }}
              {{- pick $container "command" "args" "resources" | toYaml | nindent 14 }}
              env:
                - {name: BACKUP_DIR, value: /backup}
                - {name: BACKUP_KEEP, value: {{ $cronJob.keep | default 48 | int | quote }}}
                {{- include "kedge.clientEnv" (list . (join "," $endpoints)) | nindent 16 }}
                {{- with .Values.env }}{{ toYaml . | nindent 16 }}{{ end }}
              volumeMounts:
                - {name: backup, mountPath: /backup}
                {{- if $tls }}
                - {name: admin, mountPath: /etc/kedge/admin, readOnly: true}
                {{- end }}
          volumes:
            {{- include "kedge.backupVolume" . | nindent 12 }}
            {{- if $tls }}
            {{- include "kedge.certificateVolume" (list . "admin" false) | nindent 12 }}
            {{- end }}
{{- end }}

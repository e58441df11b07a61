{{- $monitoring := .Values.monitoring }}
{{- $job := include "kedge.job" . }}
{{- if $monitoring.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "kedge.metadata" (list . "" $monitoring.serviceMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "kedge.memberLabels" . | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ $monitoring.serviceMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if $monitoring.alerts.enabled }}
{{- /* Each rule gets this release's job. It would otherwise also fire for other releases, and for the control plane's etcd. */}}
{{- $selector := printf "{job=%q}" $job }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "kedge.metadata" (list . "" $monitoring.alerts.labels) | nindent 2 }}
spec:
  groups:
    {{- range (.Files.Get "files/alerts.yaml" | fromYaml).groups | required "files/alerts.yaml is missing: copy the chart with cp -RL" }}
    - name: {{ .name }}
      rules:
        {{- range .rules }}
        {{- $expr := regexReplaceAll `\b(etcd|kedge)_\w+` .expr (printf "${0}%s" $selector) | replace `"}{` `",` | replace `{job="kedge"}` $selector }}
        {{- if include "kedge.hasCronJob" $ }}
        {{- $cronJob := printf "{namespace=%q, cronjob=\"%s-backup\"}" $.Release.Namespace (include "kedge.name" $) }}
        {{- $expr = replace `{cronjob=~"kedge-(bucket-)?backup"}` $cronJob $expr }}
        {{- end }}
        {{- /* Without the chart's CronJob, its rules are left out. BackupCronJobOverdue suits only an hourly schedule. */}}
        {{- if or (contains $job $expr) (and (include "kedge.hasCronJob" $) (ne .alert "BackupCronJobOverdue")) }}
        {{- list (set . "expr" $expr) | toYaml | replace "http://localhost:2379/status/troubleshooting" $monitoring.alerts.runbookURL | nindent 8 }}
        {{- end }}
        {{- end }}
    {{- end }}
{{- end }}
{{- if $monitoring.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kedge.metadata" (list . "-dashboard" $monitoring.dashboard.labels) | nindent 2 }}
data:
  kedge.json: {{ .Files.Get "files/dashboard.json" | required "files/dashboard.json is missing: copy the chart with cp -RL" | toJson }}
{{- end }}

{{- $name := printf "%s-etcd" .Release.Name }}
{{- $domain := printf "%s-headless.%s.svc" $name .Release.Namespace }}
{{- $members := list }}
{{- range until (int .Values.replicaCount) }}
{{- $members = append $members (printf "%s-%d=http://%s-%d.%s:2380" $name . $name . $domain) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels: {app: {{ $name }}}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 1001, fsGroup: 1001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: etcd
          image: etcd
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          {{- if .Values.diagnosticMode.enabled }}
          command: [sleep, infinity]
          {{- else }}
          command: [etcd, "--listen-client-urls=http://0.0.0.0:2379", "--listen-peer-urls=http://0.0.0.0:2380"]
          readinessProbe:
            httpGet: {path: /health, port: client}
          {{- end }}
          ports:
            - {name: client, containerPort: 2379}
          env:
            - name: ETCD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: ETCD_DATA_DIR, value: /bitnami/etcd/data}
            - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "http://$(ETCD_NAME).{{ $domain }}:2379,http://{{ $name }}:2379"}
            - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "http://$(ETCD_NAME).{{ $domain }}:2380"}
            {{- /* Before version 11, their chart sets these only for several members. */}}
            {{- if gt (len $members) 1 }}
            - {name: ETCD_INITIAL_CLUSTER, value: {{ join "," $members | quote }}}
            - {name: ETCD_INITIAL_CLUSTER_TOKEN, value: etcd-cluster-k8s}
            {{- end }}
            {{- if .Values.rootPassword }}
            - {name: ETCD_AUTH_TOKEN, value: "jwt,priv-key=/opt/bitnami/etcd/certs/token/jwt-token.pem,sign-method=RS256,ttl=10m"}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /bitnami/etcd}
            - {name: token, mountPath: /opt/bitnami/etcd/certs/token}
      volumes:
        - name: token
          secret: {secretName: {{ $name }}-jwt-token, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 8Gi}}
{{- range list "" "-headless" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}{{ . }}
spec:
  {{- if . }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  selector: {app: {{ $name }}}
  ports:
    - {name: client, port: 2379}
{{- end }}
{{- with .Values.rootPassword }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
data:
  etcd-root-password: {{ b64enc . }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-jwt-token
data:
  jwt-token.pem: {{ genPrivateKey "rsa" | b64enc }}
{{- end }}

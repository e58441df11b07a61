# Three members, each with a volume of its own.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kedge
  labels: {app.kubernetes.io/name: kedge}
spec:
  serviceName: kedge-peers
  # More members: add them with `kedgectl member add` first (docs/guides/clustering.md); a number here is not a membership change.
  replicas: 3
  # All at once: the first one would wait for the second to be ready, and the second is not started before the first is.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  # The volumes outlive the StatefulSet. Removing data is a decision of its own.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2381"
    spec:
      # The variables that Kubernetes makes of a Service named kedge (KEDGE_PORT=tcp://...) look like flags of kedge's.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # A leader that is told to stop hands over first, which takes well below a second; the rest is for a slow disk.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # The volume is made readable for the group; only when it is not yet, because a walk over it takes time at each start.
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          # Two members on one node would make that node's loss the cluster's: better one member waits for a node.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
      topologySpreadConstraints:
        # The same for zones, where there are enough of them.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
      containers:
        - name: kedge
          image: kedge:latest
          imagePullPolicy: IfNotPresent
          command: [kedge]
          args:
            - --name=$(POD_NAME)
            # A folder below the volume's root, because the root belongs to the file system (lost+found) and to fsGroup.
            - --data-dir=/var/lib/kedge/data
            # Where the cluster has only IPv6: [::] instead of 0.0.0.0.
            - --listen-peer-urls=http://0.0.0.0:2380
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --initial-advertise-peer-urls=http://$(POD_NAME).kedge-peers.$(POD_NAMESPACE).svc:2380
            - --advertise-client-urls=http://$(POD_NAME).kedge-peers.$(POD_NAMESPACE).svc:2379
            - "--initial-cluster=\
              kedge-0=http://kedge-0.kedge-peers.$(POD_NAMESPACE).svc:2380,\
              kedge-1=http://kedge-1.kedge-peers.$(POD_NAMESPACE).svc:2380,\
              kedge-2=http://kedge-2.kedge-peers.$(POD_NAMESPACE).svc:2380"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          envFrom:
            - configMapRef: {name: kedge}
            - secretRef: {name: kedge}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # Probes ask the port for metrics, which stays plain HTTP when clients' no longer is.
          # Start: reading a big store takes a while. /livez, not /readyz: a member that waits for the others' return is as well
          # as it can be, and killing it would not bring them back.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready: this member reaches a quorum. Clients go elsewhere as soon as it does not.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            # No limit for the processor: a leader that is throttled sends its heartbeats late, and is deposed. The store is
            # read through the page cache, which counts here and is given back under pressure: what kedge itself needs is
            # about 150 MB for a million keys.
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # Why a member ended (a damaged store, a flag) stands in its last log lines; then in `kubectl describe pod` too.
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/kedge}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app.kubernetes.io/name: kedge}
      spec:
        accessModes: [ReadWriteOnce]
        # Twice the quota (the store, and one that comes as an image from the leader), the log, and room for a restore beside
        # the old data. Each write waits for this disk: a local SSD or the fastest class there is.
        resources: {requests: {storage: 8Gi}}

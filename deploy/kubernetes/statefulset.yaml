# Three members, each with its own volume. There is no TLS: all traffic is plain HTTP.
# The chart in deploy/helm has mutual TLS. To add it here, see docs/reference/manifests.md, "Add TLS".
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kedge
  labels: {app.kubernetes.io/name: kedge}
spec:
  serviceName: kedge-peers
  # Changing this number does not change the cluster's membership. Run `kedgectl member add` first (docs/guides/clustering.md).
  replicas: 3
  # OrderedReady would deadlock: the first member is not ready until the second has started.
  podManagementPolicy: Parallel
  # Without the partition, a pod that you delete during an update comes back with the old template, and so without the fix.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  minReadySeconds: 5
  # Keep the volumes when the StatefulSet is deleted or scaled down.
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
      # The variables that Kubernetes injects for a Service named kedge (KEDGE_PORT=tcp://...) would look like kedge's flags.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # How long the preStop hook may keep a deleted pod running while the quorum needs it. Otherwise it stops within seconds.
      # Keep it well below the terminationGracePeriod of a Karpenter NodePool, or Karpenter bypasses the disruption budget.
      terminationGracePeriodSeconds: 3600
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # Change the volume's ownership only when needed, because walking it would slow down every start.
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          # With two members on one node, losing that node would lose the quorum. It is better for a member to stay Pending.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: kedge, app.kubernetes.io/component: member}
      topologySpreadConstraints:
        # Spread the members across zones too, if there are enough.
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
            # Use a subdirectory, because the volume's root contains lost+found and its permissions are set by fsGroup.
            - --data-dir=/var/lib/kedge/data
            # In an IPv6-only cluster, use [::] instead of 0.0.0.0.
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
            - {name: CLUSTER_ENDPOINT, value: "http://kedge:2379"}
            - {name: READY_DOMAIN, value: "kedge-ready.$(POD_NAMESPACE).svc"}
          envFrom:
            - configMapRef: {name: kedge}
            - secretRef: {name: kedge}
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
                    #!/bin/sh
                    # The preStop hook of a member: keeps it running while the quorum needs it.
                    #
                    # READY_DOMAIN resolves while some member is ready and not terminating. If none is, the quorum is already lost or the whole cluster
                    # is being stopped. The hook also ends if it gets no verdict, so that a wrong certificate cannot block its own repair.
                    misses=0
                    while [ $misses -lt 5 ]; do
                        misses=$((misses + 1))
                        # The lookup comes first, because kedgectl takes its whole timeout once the quorum is gone.
                        if getent hosts "$READY_DOMAIN"; then
                            verdict=$(ETCDCTL_ENDPOINTS=$CLUSTER_ENDPOINT kedgectl status --safe-to-stop "$POD_NAME") && break
                            case $verdict in
                            *"needs 1 of 1 "*) break ;;
                            *"is not safe to stop"*) misses=0 ;;
                            esac
                        fi
                        sleep 2
                    done
          # The probes use the metrics port, which can stay on plain HTTP when the client port uses TLS.
          # The startup probe allows time to load a large database. It uses /livez because a member that is waiting for its peers
          # is not ready, and restarting it would not help. A member that fails a probe does not wait for the quorum.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 120
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          # A member is ready while it can reach a quorum. Otherwise the Service routes clients to other members.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            # No CPU limit: a throttled leader sends heartbeats late and loses its leadership. The memory limit includes the
            # page cache for the database, which the kernel reclaims under pressure. kedge itself needs about 150 MB per
            # million keys.
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # Show the last log lines in `kubectl describe pod`. They explain an exit, such as a corrupt database or a bad flag.
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/kedge}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app.kubernetes.io/name: kedge}
      spec:
        accessModes: [ReadWriteOnce]
        # Values of any size need 5.25 times the quota, plus 0.5 GB (docs/guides/hardware.md). For that, set 12Gi before you first apply this.
        # Every write waits for this disk, so use a local SSD or the fastest storage class.
        resources: {requests: {storage: 8Gi}}

"""The Helm chart's location, a parent chart for it, and the helm program that the tests use."""

import os
import re
import shutil
from pathlib import Path

from harness.programs import ROOT

CHART = os.path.join(ROOT, "deploy/helm/kedge")
HELM = shutil.which("helm") or shutil.which("helm", path=os.path.join(ROOT, "build/tools/helm/bin"))
DEPENDENCY_PAGE = "reference/chart-dependency.md"
# `helm --wait --wait-for-jobs` runs no post-install hook until this application has logged in.
APPLICATION = """{{- with .Values.password }}
apiVersion: v1
kind: Secret
metadata: {name: kedge-root}
stringData: {password: {{ quote . }}}
{{- end }}
{{- if and .Values.etcd.enabled .Values.application (not .Values.etcd.stopped) }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: application-{{ .Release.Revision }}}
spec:
  template:
    metadata:
      labels: {kedge-client: "true"}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: application
          image: registry.example.com/kedge:latest
          imagePullPolicy: IfNotPresent
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          command: [/bin/sh, -c, "until kedgectl --dial-timeout=20s --command-timeout=30s put application ready; do sleep 1; done"]
          env:
            - {name: ETCDCTL_ENDPOINTS, value: {{ include "kedge.endpoint" .Subcharts.etcd | quote }}}
            - {name: ETCDCTL_USER, value: root}
            - {name: ETCDCTL_PASSWORD, valueFrom: {secretKeyRef: {name: kedge-root, key: password}}}
          {{- if ne .Values.etcd.tls.source "none" }}
            - {name: ETCDCTL_CACERT, value: /etc/client/ca.crt}
          volumeMounts: [{name: client, mountPath: /etc/client}]
      volumes: [{name: client, secret: {secretName: {{ include "kedge.name" .Subcharts.etcd }}-client}}]
          {{- end }}
{{- end }}
"""


def write_parent(directory):
    """Creates the chart `shop` there, with the dependency and the values of DEPENDENCY_PAGE. Returns its path."""
    dependencies, values = re.findall(r"```yaml\n(.*?)```", Path(ROOT, "docs", DEPENDENCY_PAGE).read_text(), re.DOTALL)
    parent = Path(directory, "shop")
    shutil.copytree(CHART, parent / "charts/kedge")
    (parent / "Chart.yaml").write_text(f"apiVersion: v2\nname: shop\nversion: 1.0.0\n{dependencies}")
    (parent / "values.yaml").write_text(f"application: true\nglobal: {{imageRegistry: example.com}}\n{values}")
    (parent / "templates").mkdir()
    (parent / "templates/application.yaml").write_text(APPLICATION)
    return parent

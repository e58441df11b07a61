"""The Helm chart's location, and the helm program that the tests use."""

import os
import shutil

from harness.programs import ROOT

CHART = os.path.join(ROOT, "deploy/helm/kedge")
HELM = shutil.which("helm") or shutil.which("helm", path=os.path.join(ROOT, "build/tools/helm/bin"))

name: Bug report
description: kedge does something wrong, or differently from etcd.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Report a vulnerability privately, as SECURITY.md describes. Remove passwords, keys and private names from what you paste.
        If data may be lost, keep a copy of the data directories before you try a repair.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the commands or steps that lead to it.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: The output of kedgectl status
      description: If the command fails, paste its error.
      render: text
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Version and setup
      description: Paste `kedge --version`. Say how kedge runs, such as with the Debian package, the Helm chart or kubeadm.
    validations:
      required: true
  - type: textarea
    id: log
    attributes:
      label: The server log around that time
      description: Use `journalctl -u kedge` or `kubectl logs`.
      render: text

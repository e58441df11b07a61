replicaCount: 1
# If this is empty, there is no Secret and no key for tokens. The test enables authentication.
rootPassword: ""
diagnosticMode:
  enabled: false

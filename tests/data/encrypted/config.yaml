# Keys for tests only. objects.json has what kube-apiserver 1.37.2 stored and served with this file.
# tests/e2e/kubernetes/encrypted_apiserver_test.py writes a new one to its directory.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [limitranges]
    providers:
      - identity: {}
  - resources: [secrets]
    providers:
      - aescbc:
          keys:
            - name: key1
              secret: dGVzdCBrZXkgMCB0ZXN0IGtleSAwIHRlc3Qga2V5IDA=
            - name: old
              secret: dGVzdCBrZXkgbyB0ZXN0IGtleSBvIHRlc3Qga2V5IG8=
      - secretbox:
          keys:
            - name: key1
              secret: dGVzdCBrZXkgcyB0ZXN0IGtleSBzIHRlc3Qga2V5IHM=
      - identity: {}
  - resources: [configmaps]
    providers:
      - aesgcm:
          keys:
            - name: key1
              secret: dGVzdCBrZXkgMSB0ZXN0IGtleSAxIHRlc3Qga2V5IDE=
  - resources: [serviceaccounts]
    providers:
      - aescbc:
          keys:
            - name: key1
              secret: dGVzdCBrZXkgMiB0ZXN0IGtleSAyIHRl
  - resources: ["*.example.com"]
    providers:
      - aescbc:
          keys:
            - name: key1
              secret: dGVzdCBrZXkgMyB0ZXN0IA==
  - resources: ["*."]
    providers:
      - aesgcm:
          keys:
            - name: key1
              secret: dGVzdCBrZXkgNCB0ZXN0IGtleSA0IHRl
  - resources: ["*.*"]
    providers:
      - aesgcm:
          keys:
            - name: key1
              secret: dGVzdCBrZXkgNSB0ZXN0IA==

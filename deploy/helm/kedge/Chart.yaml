apiVersion: v2
name: kedge
description: A kedge cluster, a drop-in replacement for etcd, with mutual TLS, backups and self-repair
type: application
keywords: [etcd, raft, key-value]
kubeVersion: ">=1.27.0-0"
# `make dist` fails unless both equal the version in base/version.h.
version: 0.4.0
appVersion: "0.4.0"

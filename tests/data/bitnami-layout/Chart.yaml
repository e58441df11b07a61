apiVersion: v2
name: application
description: A parent chart with the etcd values of APISIX's chart. It records the endpoint, and runs nothing.
version: 2.11.0
dependencies:
  - {name: etcd, version: 2.11.0, condition: etcd.enabled}

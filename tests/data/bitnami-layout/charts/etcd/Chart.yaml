apiVersion: v2
name: etcd
description: Plain etcd with the names, paths, user and variables of Bitnami's chart, but without its scripts.
version: 2.11.0

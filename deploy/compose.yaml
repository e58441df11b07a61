# A three-member cluster for a trial. It has no TLS and no authentication, so its ports are published on loopback only.
#
#   docker compose -f deploy/compose.yaml up --build --wait
#   docker compose -f deploy/compose.yaml exec a kedgectl status
#   docker compose -f deploy/compose.yaml down --volumes
#
# The status page is at http://127.0.0.1:2379/status.
name: kedge

x-member: &member
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: on-failure
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    KEDGE_CLUSTER_NAME: trial
    ETCD_DATA_DIR: /var/lib/kedge
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380
    ETCD_INITIAL_CLUSTER_TOKEN: kedge-trial
  healthcheck:
    test: [CMD, kedgectl, "--endpoints=http://127.0.0.1:2379", endpoint, health]
    interval: 5s
    timeout: 10s
    retries: 3
    start_period: 30s

# Each member advertises the client URL at which the host reaches it.
services:
  a:
    <<: *member
    command: [kedge, --name=a, "--initial-advertise-peer-urls=http://a:2380", "--advertise-client-urls=http://127.0.0.1:2379"]
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["data-a:/var/lib/kedge"]
  b:
    <<: *member
    command: [kedge, --name=b, "--initial-advertise-peer-urls=http://b:2380", "--advertise-client-urls=http://127.0.0.1:22379"]
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["data-b:/var/lib/kedge"]
  c:
    <<: *member
    command: [kedge, --name=c, "--initial-advertise-peer-urls=http://c:2380", "--advertise-client-urls=http://127.0.0.1:32379"]
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["data-c:/var/lib/kedge"]

volumes:
  data-a:
  data-b:
  data-c:

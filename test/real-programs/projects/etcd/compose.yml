x-member: &member
  image: etcd
  restart: always
  healthcheck:
    test: [CMD, etcdctl, endpoint, health]
    interval: 10s
    start_period: 1m
    start_interval: 2s

x-cluster: &cluster
  ETCD_DATA_DIR: /data
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_INITIAL_CLUSTER: e1=http://e1:2380,e2=http://e2:2380,e3=http://e3:2380

services:
  e1:
    <<: *member
    command: etcd --name e1 --initial-advertise-peer-urls http://e1:2380 --advertise-client-urls http://e1:2379
    environment: { <<: *cluster, RELEASE: e1-1 }
    ports: ["23791:2379"]
    volumes: [e1:/data]

  e2:
    <<: *member
    command: etcd --name e2 --initial-advertise-peer-urls http://e2:2380 --advertise-client-urls http://e2:2379
    environment: { <<: *cluster, RELEASE: e2-1 }
    ports: ["23792:2379"]
    volumes: [e2:/data]

  e3:
    <<: *member
    command: etcd --name e3 --initial-advertise-peer-urls http://e3:2380 --advertise-client-urls http://e3:2379
    environment: { <<: *cluster, RELEASE: e3-1 }
    ports: ["23793:2379"]
    volumes: [e3:/data]

  seed:
    image: etcd
    command: etcdctl --endpoints e1:2379,e2:2379,e3:2379 --command-timeout 1m put seed done
    depends_on:
      e1: { condition: service_healthy }
      e2: { condition: service_healthy }
      e3: { condition: service_healthy }

volumes:
  e1:
  e2:
  e3:

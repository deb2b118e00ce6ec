# Three members of etcd, from your PATH. See docs/guides/replicated-systems.md.
name: etcd

services:
  member:
    image: host
    command: sh member.sh
    hostname: "etcd-{{.Task.Slot}}"
    # In a network of its own, each member keeps the usual ports and finds the others by name.
    labels: { skein.network: own }
    ports: ["127.0.0.1:12379:2379"]
    volumes: ["data:/data"]
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }

volumes:
  data:

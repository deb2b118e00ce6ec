name: nats

services:
  member:
    image: host
    command: sh member.sh
    hostname: "nats-{{.Task.Slot}}"
    labels: { skein.network: own }
    ports: ["127.0.0.1:14222:4222"]
    volumes: ["data:/data"]
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }

volumes:
  data:

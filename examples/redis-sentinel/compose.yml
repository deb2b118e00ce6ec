# Three members, each with Redis and a Sentinel from your PATH.
# See docs/guides/replicated-systems.md.
name: redis

services:
  member:
    image: host
    command: bash member.sh
    hostname: "redis-{{.Task.Slot}}"
    # In a network of its own, each member keeps the usual ports and finds the others by name.
    labels: { skein.network: own }
    ports: ["127.0.0.1:16379:6379"]
    volumes: ["data:/data"]
    # A Sentinel can fail over only once it has found the other members, which takes about 10 s.
    healthcheck:
      test: redis-cli -p 26379 info sentinel | grep -q slaves=2,sentinels=3
      start_period: 1m
      start_interval: 1s
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }

volumes:
  data:

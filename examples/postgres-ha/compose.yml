# PostgreSQL on three servers, with automatic failover. See docs/guides/postgres-ha.md.
x-image: &image
  build: .
  image: postgres-ha:17

# A deployment of the app must not restart the database because the image was built again.
x-keep-image: &keep-image
  skein.keep-image: "true"

x-members: &members
  replicas: 3
  placement: { max_replicas_per_node: 1 }
  # Off-site backups take the dump, and not a copy of each member.
  labels: { <<: *keep-image, skein.backup.uncovered: ignore }

# A task fails its check while it waits for the others. A restart would not help it.
x-patience: &patience
  interval: 10s
  retries: 30
  start_period: 1h
  start_interval: 1s

# etcd and pg_rewind wait as long as TCP does, which takes minutes to give up on a lost server, and
# up to two to retry one that has returned. With these, a silent connection ends within 30 s.
x-tcp-timeouts: &tcp-timeouts
  net.ipv4.tcp_retries2: 5
  net.ipv4.tcp_keepalive_time: 10
  net.ipv4.tcp_keepalive_intvl: 5
  net.ipv4.tcp_keepalive_probes: 4

services:
  # Apps connect here. HAProxy passes them on to the primary.
  pg-primary:
    <<: *image
    command: haproxy -W -f /haproxy.cfg
    configs: [haproxy.cfg]
    networks: [default, patroni]
    # HAProxy takes every member for the primary until it has checked it.
    healthcheck: { <<: *patience, test: sleep 2 && pg_isready -h 127.0.0.1 -U postgres }
    # Skein resets the connections to a lost server's task once it has replaced that task. It
    # replaces no task of a global service, whose clients would wait for TCP's timeout.
    deploy:
      replicas: 3
      labels: *keep-image

  # Patroni runs PostgreSQL, as the primary or as a standby.
  pg:
    <<: *image
    command: start-patroni
    hostname: "pg-{{.Task.Slot}}"
    configs: [patroni.yml]
    networks: [patroni, etcd]
    volumes: ["pg:/data"]
    shm_size: 256m
    sysctls: *tcp-timeouts
    stop_grace_period: 1m
    healthcheck: { <<: *patience, test: check-member }
    deploy: *members

  # etcd records which member is the primary, and which standby has all of its commits.
  etcd:
    <<: *image
    command: start-etcd
    hostname: "etcd-{{.Task.Slot}}"
    networks: [etcd]
    volumes: ["etcd:/data"]
    sysctls: *tcp-timeouts
    healthcheck: { <<: *patience, test: etcdctl endpoint health }
    deploy: *members

  # Gives the roles their passwords, in the first deployment and whenever one changes.
  # The members have no secret, because a new value would restart them.
  pg-passwords:
    <<: *image
    command: logins set
    secrets: [pg_app_password, pg_admin_password]
    networks: [patroni, etcd]
    deploy:
      mode: replicated-job
      restart_policy: { condition: on-failure, delay: 2s, max_attempts: 2 }
      labels: *keep-image

  pg-dump:
    <<: *image
    command: dump
    environment: { PGHOST: pg-primary, PGUSER: postgres }
    secrets: [pg_admin_password]
    depends_on:
      pg-passwords: { condition: service_completed_successfully }
    volumes: ["dump:/dumps"]
    deploy:
      mode: replicated-job
      restart_policy: { condition: on-failure, delay: 1m, max_attempts: 3 }
      labels:
        <<: *keep-image
        skein.schedule: "45 * * * *"
        # While the volume's server is down, the job writes a new dump on another one.
        skein.placement.volumes: failover

networks:
  patroni: { internal: true }
  etcd: { internal: true }

volumes: { pg: {}, etcd: {}, dump: {} }

configs:
  haproxy.cfg: { file: haproxy.cfg }
  patroni.yml: { file: patroni.yml }

secrets:
  pg_app_password: { environment: DB_PASSWORD }
  pg_admin_password: { environment: DB_ADMIN_PASSWORD }

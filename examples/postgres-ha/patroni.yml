# start-patroni adds the member's name, its addresses and the passwords.
scope: db
etcd3: { hosts: ["etcd-1:2379", "etcd-2:2379", "etcd-3:2379"] }
restapi: { listen: "0.0.0.0:8008" }
watchdog: { mode: "off" }

# Only the first start reads this section. Later, use `patronictl edit-config`.
bootstrap:
  # pg_rewind needs the checksums.
  initdb: [data-checksums]
  post_bootstrap: create-database
  dcs:
    # A silent primary is replaced after `ttl` seconds. Patroni accepts no less than 20.
    ttl: 20
    loop_wait: 2
    retry_timeout: 8
    # A commit waits for a standby, even if there is none. No other standby is promoted.
    synchronous_mode: true
    synchronous_mode_strict: true
    # That standby has every commit, however far it is behind a large write that has not committed.
    # With the default of 1 MiB, it would refuse to take over.
    maximum_lag_on_failover: 1000000000000000
    # Without etcd, the primary goes on while it reaches both standbys.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      # Commits wait this long for a silent standby, before the other one takes its place.
      parameters: { wal_sender_timeout: 10s, wal_receiver_timeout: 10s }

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /data/pg
  # Patroni needs no password there, so it can manage a member that has missed a new one.
  use_unix_socket: true
  use_unix_socket_repl: true
  # An interrupted pg_rewind leaves files that cannot start. The member then copies the primary.
  remove_data_directory_on_rewind_failure: true
  # A new standby does not wait minutes for the primary's next checkpoint.
  basebackup: { checkpoint: fast }
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
  pg_hba:
    - local all all trust
    - local replication replicator trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256

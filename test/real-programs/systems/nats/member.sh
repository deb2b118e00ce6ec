route() { echo "nats://nats-$1.skein.internal:6222"; }

exec nats-server --name "$HOSTNAME" --jetstream --store_dir /data \
  --cluster_name test --cluster nats://0.0.0.0:6222 --no_advertise \
  --routes "$(route 1),$(route 2),$(route 3)"

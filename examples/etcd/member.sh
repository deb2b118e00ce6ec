# The suffix keeps the lookup of a dead member away from the machine's name servers.
url() { echo "http://etcd-$1.skein.internal:$2"; }
me=$SKEIN_TASK_SLOT

exec etcd --name "$me" --data-dir /data/etcd \
  --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "$(url "$me" 2380)" \
  --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "$(url "$me" 2379)" \
  --initial-cluster "1=$(url 1 2380),2=$(url 2 2380),3=$(url 3 2380)"

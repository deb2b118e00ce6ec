set -eu
cd /data

# The suffix keeps the lookup of a dead member away from the machine's name servers.
me=redis-$SKEIN_TASK_SLOT.skein.internal
first=redis-1.skein.internal

# Both programs record each failover in their files, so only the first start writes them.
if [ ! -e sentinel.conf ]; then
  cat >redis.conf <<END
protected-mode no
appendonly yes
appendfsync always
repl-diskless-sync-delay 0
replica-announce-ip $me
END
  [ "$me" = "$first" ] || echo "replicaof $first 6379" >>redis.conf

  cat >sentinel.conf <<END
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel announce-ip $me
sentinel monitor main $first 6379 2
sentinel down-after-milliseconds main 5000
sentinel failover-timeout main 10000
END
fi

redis-server redis.conf &
redis-server sentinel.conf --sentinel &

# If one program exits, so does the task, and Skein starts both again.
wait -n

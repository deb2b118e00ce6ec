set -eu
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH

# The test's user has no name, which PostgreSQL's programs look up.
echo "postgres:x:$(id -u):$(id -g)::/data:" >/data/passwd
export LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD=/data/passwd NSS_WRAPPER_GROUP=/etc/group
export PGDATA=/data/postgres

if [ ! -d "$PGDATA" ]; then
  initdb --no-sync
  echo "host all all all trust" >"$PGDATA/pg_hba.conf"
  echo "CREATE TABLE ids (id text)" | postgres --single postgres
fi

exec postgres -h 0.0.0.0 -k "" -c "synchronous_commit=$SYNCHRONOUS_COMMIT"

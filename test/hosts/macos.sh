# A local cluster on a real Mac, for the workflow. It uses the `skein` on PATH, from the clone's root.
set -eux
state=$(mktemp -d)
skein() { command skein --state-dir "$state" "$@"; }
count_sleepers() { ps -A -ww -o command= | grep -c 'sleep 700[1]$' || true; }
trap 'skein down --purge >/dev/null 2>&1 || true' EXIT

skein up --detach
skein run --name web --replicas 3 -p 8080:3000 -- node examples/hello/server.js
curl -fsS http://127.0.0.1:8080/
skein restart web
true | script -q /dev/null /bin/sh -c "stty rows 33 cols 99; skein --state-dir '$state' exec -t web stty size" | grep '33 99'

# A program on all addresses keeps its port.
node -e 'net.createServer().listen(8081, "0.0.0.0", () => {
  const run = ["--state-dir", process.argv[1], "run", "--detach", "-p", "8081:80", "--", "sleep", "9"];
  assert.match(String(child_process.spawnSync("skein", run).stderr), /in use .* by pid/);
  process.exit();
})' "$state"

skein learn partition --yes
skein kill web.1

# macOS hides the environment of sleep.
skein run --name idle --constraint node.hostname==worker-1 -- sleep 7001
[ "$(count_sleepers)" != 0 ]
skein kill worker-1 leader
[ "$(count_sleepers)" = 0 ]
skein start --all
skein scale web=4
curl -fsS http://127.0.0.1:8080/
skein down --purge
[ "$(count_sleepers)" = 0 ]

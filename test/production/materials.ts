/** The app that the production test deploys, and an image of this machine's PostgreSQL. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { machine } from "node:os";
import { join } from "node:path";
import { BUSYBOX } from "../images/busybox.ts";

const POSTGRES = "/usr/lib/postgresql";
const VERSION = fs.existsSync(POSTGRES) ? fs.readdirSync(POSTGRES).at(-1) : undefined;
const HOME = `${POSTGRES}/${VERSION}`;
export const POSTGRES_BIN = `${HOME}/bin`;
export const HAS_POSTGRES = fs.existsSync(`${POSTGRES_BIN}/postgres`);

/**
 * The shared libraries are four fifths of an image, which nodes pack, copy, unpack and back up.
 * So the tests leave them out, and mount the machine's.
 */
export const LIBRARIES = `/lib/${machine()}-linux-gnu`;

const PROGRAMS = "postgres initdb createdb dropdb psql pg_dump pg_restore pg_isready".split(" ");
const TOOLS = "cat chmod chown date grep httpd ls mv rm sh su sync tail wget xargs".split(" ");
/** Like the published image, it creates the database at the first start. */
const START = `#!/bin/sh -e
chown postgres "$PGDATA"
exec su postgres -c 'set -e; export PATH=${HOME}/bin:/bin
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb --no-sync --locale=C --auth=md5 --pwfile=/tmp/password $POSTGRES_INITDB_ARGS
  echo "host all all all md5" >>"$PGDATA/pg_hba.conf"
  echo "CREATE DATABASE $POSTGRES_DB" | postgres --single -F postgres
fi
exec postgres -h "*" -k /tmp'
`;

export const POSTGRES_SETTINGS = [
  `ENV PATH=${HOME}/bin:/bin PGDATA=/var/lib/postgresql/data`,
  // As in the published image. After SIGTERM, PostgreSQL would wait for its clients to leave.
  "STOPSIGNAL SIGINT",
  'CMD ["/start"]',
];

export function writePostgresFiles(root: string): void {
  const programs = PROGRAMS.map((name) => `${HOME}/bin/${name}`);
  const modules = ["plpgsql", "dict_snowball"].map((name) => `${HOME}/lib/${name}.so`);
  // The drill mounts Node.js into the image.
  const linked = String(execFileSync("ldd", [...programs, process.execPath])).matchAll(
    /(\/\S+) \(0x/g,
  );
  const libraries = [...linked].map(([, path = ""]) => path);
  const shared = `/usr/share/postgresql/${VERSION}`;
  for (const path of new Set([...programs, ...modules, ...libraries, shared])) {
    const filter = (from: string) => !/\/(man|locale)$/.test(from);
    fs.cpSync(path, join(root, path), { recursive: true, dereference: true, filter });
  }
  fs.cpSync(BUSYBOX, join(root, "bin/busybox"), { dereference: true });
  for (const tool of TOOLS) fs.symlinkSync("busybox", join(root, "bin", tool));
  // A Node.js that is installed in /tmp has its libraries there, so the directory may exist.
  for (const path of ["tmp", "usr/share/zoneinfo"]) {
    fs.mkdirSync(join(root, path), { recursive: true });
  }
  fs.chmodSync(join(root, "tmp"), 0o1777);
  writeFiles(root, {
    start: START,
    "bin/printenv": '#!/bin/sh\neval "echo \\$$1"\n',
    "etc/passwd": "root:x:0:0::/:/bin/sh\npostgres:x:999:999::/tmp:/bin/sh\n",
    "etc/group": "root:x:0:\npostgres:x:999:\n",
  });
}

const SQL = 'psql "$DATABASE_URL" -qAt -v ON_ERROR_STOP=1';

/**
 * `GET /cgi-bin/orders` responds with the version and the number of orders in the database.
 * `GET /cgi-bin/ledger?N` adds a row, and responds with N. Without N, it lists the rows.
 */
export function writeApp(directory: string, version: number, migration: string): void {
  writeFiles(directory, {
    ".env": "DB_PASSWORD=sesame\n",
    ".dockerignore": ".env\n",
    Dockerfile:
      'FROM postgres:17-trixie\nSTOPSIGNAL SIGTERM\nWORKDIR /app\nCOPY . .\nCMD ["./serve"]\n',
    serve: "#!/bin/sh\ntrap exit TERM\nhttpd -f -p 3000 -h /app &\nwait\n",
    "index.html": "",
    sql: `#!/bin/sh\n${SQL} -c "$1"\n`,
    migrate: `#!/bin/sh\nexec ./sql '${migration}'\n`,
    "cgi-bin/orders": `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
echo "version ${version}, $(/app/sql 'SELECT count(*) FROM orders' 2>&1) orders"
`,
    "cgi-bin/ledger": `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
[ "$QUERY_STRING" ] || exec /app/sql 'SELECT n FROM ledger'
exec /app/sql "INSERT INTO ledger VALUES ($QUERY_STRING) RETURNING n"
`,
  });
}

/** Where the app above differs from examples/shop, whose Compose file it uses. */
const OWN_COMMANDS: Readonly<Record<string, object>> = {
  web: { healthcheck: { test: "wget -qO /dev/null http://127.0.0.1:3000/" } },
  migrate: { command: "./migrate" },
};

/** Writes the override file with these services, and mounts the libraries into every service. */
export function writeOverride(directory: string, overrides: Override): void {
  const all: Override["services"] = { web: {}, migrate: {}, db: {}, ...overrides.services };
  const services = Object.entries(all).map(([name, service]) => {
    const volumes = [...(service.volumes ?? []), `${LIBRARIES}:${LIBRARIES}:ro`];
    return [name, { ...OWN_COMMANDS[name], ...service, volumes }];
  });
  const text = JSON.stringify({ ...overrides, services: Object.fromEntries(services) });
  writeFiles(directory, { "compose.override.yml": text });
}

/** The variable that applies that file to servers, so that the pages' commands stay as they are. */
export function nameOverride(directory: string): Readonly<Record<string, string>> {
  const hasOverride = fs.existsSync(join(directory, "compose.override.yml"));
  return hasOverride ? { COMPOSE_FILE: "compose.yml:compose.override.yml" } : {};
}

interface Override {
  readonly services: Readonly<Record<string, ServiceOverride>>;
}

interface ServiceOverride {
  readonly volumes?: readonly string[];
}

export function writeFiles(directory: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    fs.mkdirSync(join(directory, name, ".."), { recursive: true });
    fs.writeFileSync(join(directory, name), text, { mode: text.startsWith("#!") ? 0o755 : 0o644 });
  }
}

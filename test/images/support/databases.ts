/**
 * Four databases from this machine's packages: an image, a load, and the recovery of a copy.
 *
 * Each of two clients repeats one transaction: it moves an amount between two accounts, counts the
 * move in both, and records its own number. After the commit it prints "ack CLIENT NUMBER". Pages
 * are written back often, so that a copy without a pause mixes different times.
 */
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { findHostTool } from "@skein/common/system/process/host-tool";
import {
  LIBRARIES,
  POSTGRES_BIN,
  writeFiles,
  writePostgresFiles,
} from "../../production/materials.ts";
import { computeDigest } from "../../support/image.ts";
import { IS_LONG } from "../../support/tier.ts";
import { until } from "../../support/wait.ts";

/** `nobody`, who exists in the image and on the machine. PostgreSQL refuses root. */
const USER = 65_534;
const ACCOUNTS = 2000;
const MARIADB = "/usr/sbin/mariadbd";
const PROGRAMS = [
  MARIADB,
  ...["mariadb", "sqlite3", "redis-server", "redis-cli"].map(findHostTool),
];
export const HAS_DATABASES = [...PROGRAMS, `${POSTGRES_BIN}/postgres`].every(fs.existsSync);

export interface Database {
  readonly name: string;
  /** Shell commands that start it in /data, and create the tables. */
  readonly start: string;
  /** A command that reads statements. */
  readonly client: string;
  /** For the shell's `echo`, with the accounts $a and $b, the client $1 and the number $n. */
  readonly transaction: string;
  /** What the first client does after every twentieth transaction. */
  readonly checkpoint: string;
  /** Recovers and checks the files, and returns the numbers of `TOTALS`. Throws if they are bad. */
  recover(directory: string): Promise<string>;
}

const TABLES = `
CREATE TABLE accounts (id int PRIMARY KEY, balance int, moves int, filler char(200));
CREATE INDEX by_moves ON accounts (moves);
CREATE TABLE commits (client int, n int, PRIMARY KEY (client, n));
INSERT INTO accounts VALUES
$(seq ${ACCOUNTS} | sed "s/.*/(&,0,0,'$(seq -s '' 99)')/" | tr '\\n' , | sed 's/,*$//');`;

const TRANSFER = `UPDATE accounts SET balance = balance - $n, moves = moves + 1 WHERE id = $a;
UPDATE accounts SET balance = balance + $n, moves = moves + 1 WHERE id = $b;
INSERT INTO commits VALUES ($1, $n); COMMIT;
SELECT 'ack $1 $n';`;

/** The sums of balances and moves, and each client's count of commits and highest number. */
const TOTALS = `SELECT ${[
  "sum(balance) FROM accounts",
  "sum(moves) FROM accounts",
  ...[1, 2].flatMap((id) =>
    ["count(*)", "max(n)"].map((f) => `${f} FROM commits WHERE client=${id}`),
  ),
]
  .map((query) => `(SELECT ${query}) AS total`)
  .join(", ")}`;

async function run(command: readonly string[], input = ""): Promise<string> {
  const [file = "", ...args] = command;
  const options = { uid: USER, gid: USER, cwd: "/", env: { LC_ALL: "C" }, timeout: 60_000 };
  const done = promisify(execFile)(file, args, options);
  done.child.stdin?.on("error", () => undefined).end(input);
  const { stdout } = await done.catch((error: Error & { stdout?: string }) => {
    throw new Error(`${error.message}${error.stdout}`);
  });
  return stdout;
}

/** Starts a server on a copy, and returns the first result of `query` that is no refusal. */
async function askServer(command: readonly string[], query: () => Promise<string>) {
  const [file = "", ...args] = command;
  const server = spawn(file, args, { uid: USER, gid: USER, cwd: "/" });
  let log = "";
  for (const stream of [server.stdout, server.stderr]) stream.on("data", (text) => (log += text));
  const closed = once(server, "close");
  try {
    const { output } = await until(60_000, `${file} responds`, async () => {
      const hasEnded = server.exitCode !== null || server.signalCode !== null;
      return { output: hasEnded ? undefined : await query() };
    });
    if (output === undefined || /corrupt|in the future/i.test(log)) throw new Error(log);
    return output;
  } finally {
    server.kill("SIGKILL");
    await closed;
  }
}

function requireMatch(output: string, pattern: RegExp): string {
  const [, rest] = pattern.exec(output) ?? [];
  if (rest === undefined) throw new Error(`the check found: ${output}`);
  return rest;
}

const POSTGRES: Database = {
  name: "PostgreSQL",
  start: `initdb -D /data/pg --no-sync -k --wal-segsize=1 --locale=C >/dev/null
rm -r /data/pg/base/1/* /data/pg/base/4/*
postgres -D /data/pg -h '' -k /tmp -c max_wal_size=4MB -c min_wal_size=2MB -c log_checkpoints=off &
until pg_isready -qh /tmp; do sleep 0.1; done
client <<END\n${TABLES}\nEND`,
  client: "psql -qAt -v ON_ERROR_STOP=1 -h /tmp postgres",
  transaction: `BEGIN; ${TRANSFER}`,
  checkpoint: "CHECKPOINT;",
  async recover(directory) {
    fs.rmSync(join(directory, "pg/postmaster.pid"));
    const indexes = ["accounts_pkey", "by_moves", "commits_pkey"];
    const checks = [
      "CREATE EXTENSION amcheck",
      "SELECT count(*) AS total FROM unnest('{accounts,commits}'::regclass[]) t, verify_heapam(t)",
      ...indexes.map((name) => `SELECT bt_index_parent_check('${name}', true)`),
      TOTALS,
    ];
    const options = ["-F", "-c", "exit_on_error=on", "-D", join(directory, "pg"), "postgres"];
    const input = `${checks.join("\n")}\n`;
    const output = await run([`${POSTGRES_BIN}/postgres`, "--single", ...options], input);
    return requireMatch(String(output.match(/(?<=total = ")[^"]*/g)), /^0,(.*)/);
  },
};

const INNODB = [
  ...["--no-defaults", "--skip-networking", "--skip-grant-tables", "--innodb-buffer-pool-size=16M"],
  ...["--innodb-log-file-size=4M", "--innodb-log-buffer-size=2M", "--key-buffer-size=64K"],
  ...["--aria-pagecache-buffer-size=1M", "--innodb-temp-data-file-path=ibtmp1:4M:autoextend"],
];

const MARIA: Database = {
  name: "MariaDB",
  start: `mariadbd ${INNODB.join(" ")} --datadir=/data --socket=/tmp/socket \\
  --innodb-use-native-aio --innodb-flush-method=O_DIRECT --innodb-max-dirty-pages-pct=0.001 &
until mariadb -S /tmp/socket -e 'CREATE DATABASE bank' 2>/dev/null; do sleep 0.1; done
client <<END\n${TABLES}\nEND`,
  client: "mariadb -S /tmp/socket -nN bank",
  transaction: `BEGIN; ${TRANSFER}`,
  checkpoint: "FLUSH TABLES commits FOR EXPORT; UNLOCK TABLES;",
  async recover(directory) {
    const socket = `--socket=${directory}/socket`;
    const server = [MARIADB, ...INNODB, `--datadir=${directory}`, "--innodb-flush-method=nosync"];
    const query = `CHECK TABLE accounts, commits EXTENDED; ${TOTALS}`;
    const client = [findHostTool("mariadb"), "--no-defaults", socket, "-N", "bank", "-e", query];
    const ask = () =>
      run(client).catch((error: Error) => {
        if (error.message.includes("Can't connect")) throw error;
        return error.message;
      });
    const output = await askServer([...server, socket], ask);
    return requireMatch(output, /^(?:\S+\tcheck\tstatus\tOK\n){2}(.*)\n$/);
  },
};

const SQLITE: Database = {
  name: "SQLite",
  start: `client <<END\nPRAGMA journal_mode = WAL; ${TABLES}\nEND`,
  client: "sqlite3 -bail -cmd '.timeout 600000' /data/bank",
  transaction: `BEGIN IMMEDIATE; ${TRANSFER}`,
  checkpoint: "PRAGMA wal_checkpoint(RESTART);",
  async recover(directory) {
    const query = `PRAGMA synchronous = OFF; PRAGMA integrity_check; ${TOTALS}`;
    const output = await run([findHostTool("sqlite3"), join(directory, "bank"), query]);
    return requireMatch(output, /^ok\n(.*)\n$/);
  },
};

const REDIS_TOTALS = `local function sum(key)
  local total = 0
  for _, value in ipairs(redis.call('HVALS', key)) do total = total + value end
  return total
end
local function count(key) return redis.call('ZCARD', key) end
local function last(key) return redis.call('ZRANGE', key, -1, -1)[1] end
return {sum('balance'), sum('moves'), count('c1'), last('c1'), count('c2'), last('c2')}`;

const REDIS: Database = {
  name: "Redis",
  start: `redis-server --dir /data --port 0 --unixsocket /tmp/socket --save '' --loglevel warning \\
  --appendonly yes --appendfsync always &
until client ping 2>/dev/null | grep -q PONG; do sleep 0.1; done`,
  client: "redis-cli -s /tmp/socket",
  transaction: `MULTI
HINCRBY balance $a -$n
HINCRBY balance $b $n
HINCRBY moves $a 1
HINCRBY moves $b 1
ZADD c$1 $n $n
ECHO 'ack $1 $n'
EXEC`,
  checkpoint: "BGREWRITEAOF",
  async recover(directory) {
    const manifest = join(directory, "appendonlydir/appendonly.aof.manifest");
    requireMatch(await run([findHostTool("redis-check-aof"), manifest]), /(manifest are valid)/);
    const socket = join(directory, "socket");
    const options = ["--dir", directory, "--port", "0", "--unixsocket", socket];
    const server = [findHostTool("redis-server"), ...options, "--appendonly", "yes"];
    const client = [findHostTool("redis-cli"), "-e", "-s", socket, "EVAL", REDIS_TOTALS, "0"];
    return askServer(server, () => run(client));
  },
};

/**
 * The full tier has the two that are hardest to pause: MariaDB writes asynchronously, and SQLite
 * from an exec. There, test/production recovers snapshots of PostgreSQL.
 */
export const DATABASES = IS_LONG ? [POSTGRES, MARIA, SQLITE, REDIS] : [MARIA, SQLITE];

/** `/NAME/start` runs a database with its first client, and `/NAME/load 2` the second. */
export function buildDatabaseImage(directory: string): string {
  const root = join(directory, "root");
  writePostgresFiles(root);
  fs.rmSync(join(root, LIBRARIES), { recursive: true });
  for (const path of [...PROGRAMS, "/usr/share/mysql/english"])
    fs.cpSync(path, join(root, path), { recursive: true, dereference: true });
  for (const tool of ["sed", "seq", "sleep", "usleep", "tr"])
    fs.symlinkSync("busybox", join(root, "bin", tool));
  fs.writeFileSync(join(root, "etc/passwd"), `nobody:x:${USER}:${USER}::/tmp:/bin/sh\n`);
  fs.mkdirSync(join(root, "data"));
  fs.chownSync(join(root, "data"), USER, USER);
  for (const database of DATABASES) writeFiles(join(root, database.name), buildScripts(database));
  const tar = (name: string, from: string) => execFileSync("tar", ["-cf", name, "-C", from, "."]);
  const saved = join(directory, "saved");
  fs.mkdirSync(saved);
  tar(join(saved, "layer.tar"), root);
  const config = {
    architecture: process.arch === "x64" ? "amd64" : process.arch,
    os: "linux",
    config: { User: `${USER}:${USER}`, Env: [`PATH=${POSTGRES_BIN}:/bin:/usr/bin:/usr/sbin`] },
    rootfs: {
      type: "layers",
      diff_ids: [computeDigest(fs.readFileSync(join(saved, "layer.tar")))],
    },
  };
  const manifest = [{ Config: "config.json", RepoTags: ["databases:1"], Layers: ["layer.tar"] }];
  writeFiles(saved, {
    "config.json": JSON.stringify(config),
    "manifest.json": JSON.stringify(manifest),
  });
  tar(join(directory, "image.tar"), saved);
  return join(directory, "image.tar");
}

function buildScripts({ name, start, client, transaction, checkpoint }: Database) {
  const head = `#!/bin/sh -e\nclient() { ${client} "$@"; }\n`;
  const load = `n=0
while n=$((n + 1)); do
  a=$((RANDOM % ${ACCOUNTS / 2} + 1)) b=$((RANDOM % ${ACCOUNTS / 2} + ${ACCOUNTS / 2 + 1}))
  echo "${transaction}"
  [ $(($1 + n % 20)) != 1 ] || echo "${checkpoint}"
  [ $((n % 10)) != 0 ] || usleep 100000
done | client >>/ledger/$1\n`;
  return { start: `${head}${start}\nexec /${name}/load 1\n`, load: `${head}${load}` };
}

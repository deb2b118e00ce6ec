/** Looks at the servers' processes and at the database directly, without asking Skein. */
import { readFileSync } from "node:fs";
import type { Server } from "../../support/server.ts";
import { POSTGRES_BIN } from "../materials.ts";
import { DATABASE_AT, poll, type Site } from "../site.ts";
import { APP_PROCESS_PATTERN } from "./deployment.ts";

/** A node that has booted waits for a leader, and then asks its peers, before it starts a task. */
const DATABASE_START_MS = 60_000;
/** The oldest process is the one that forks the others. */
const POSTMASTER = "$(pgrep --oldest --exact postgres)";
const SOCKET = `-h /proc/${POSTMASTER}/root/tmp -U postgres -d shop`;

/** Returns when PostgreSQL was first seen to accept connections. */
export async function waitForDatabase(site: Site): Promise<number> {
  const server = site.server(DATABASE_AT);
  const check = () => server.sh(`${POSTGRES_BIN}/pg_isready ${SOCKET}`);
  await poll("PostgreSQL runs", check, DATABASE_START_MS);
  return performance.now();
}

export async function killDatabase(site: Site): Promise<void> {
  const wait = "while [ -e /proc/$pid/root/tmp ]; do sleep 0.1; done";
  await site.server(DATABASE_AT).sh(`pid=${POSTMASTER}; kill -9 $pid; ${wait}`);
}

export function runSql(site: Site, statement: string, flags = ""): Promise<string> {
  const psql = `PGPASSWORD=sesame ${POSTGRES_BIN}/psql -qAt ${SOCKET}`;
  return site.server(DATABASE_AT).sh(`${psql} ${flags} -c '${statement}'`);
}

/** The numbers in the app's table, with any duplicates. */
export async function readRows(site: Site): Promise<readonly number[]> {
  const file = `${site.home}/rows`;
  await runSql(site, "SELECT number FROM posts", `-o ${file}`);
  return readNumbers(file);
}

export function readNumbers(file: string): readonly number[] {
  return readFileSync(file, "utf8").split("\n").slice(0, -1).map(Number);
}

export async function countReplicas(server: Server): Promise<number> {
  return Number(await server.sh(`pgrep --count --full '${APP_PROCESS_PATTERN}' || true`));
}

/** One line for each of Skein's processes: its age, resident memory and open descriptors. */
export async function describeProcesses(server: Server): Promise<readonly string[]> {
  const table = await server.sh(`for pid in $(pgrep --full '/usr/local/lib/[s]kein/.*[.]mjs'); do
    echo $(ls /proc/$pid/fd | wc -l) $(ps -ww -o etimes=,rss=,args= $pid)
  done 2>/dev/null`);
  return [...table.matchAll(/^(\d+) (\d+) (\d+) .*?([\w-]+)\.mjs/gm)].map((row) => {
    const [, descriptors = "", age = "", kibibytes, name = ""] = row;
    const memory = `${(Number(kibibytes) / 1024).toFixed(1).padStart(6)} MiB`;
    const figures = `${age.padStart(5)} s old ${memory} ${descriptors.padStart(4)} descriptors`;
    return `${server.name} ${name.padEnd(18)} ${figures}`;
  });
}

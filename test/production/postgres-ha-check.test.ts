/** Runs the health check of examples/postgres-ha against this machine's PostgreSQL. */
import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { REPOSITORY } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { HAS_POSTGRES, POSTGRES_BIN } from "./materials.ts";

/** PostgreSQL refuses root. */
const NOBODY = 65534;
const WAIT_MS = 60_000;
/** With the short retry interval, a diverged member streams during about a third of the checks. */
const SETTINGS = `listen_addresses = ''
fsync = off
wal_keep_size = 200
wal_retrieve_retry_interval = 100ms`;
/** A port names the server's directory and its Unix socket. */
const [FIRST, SECOND] = [7001, 7002];

describe("the health check of examples/postgres-ha", function () {
  this.timeout(4 * WAIT_MS);
  let directory = "";

  async function sh(port: number, script: string): Promise<string> {
    const server = { PGHOST: directory, PGPORT: `${port}`, PGDATA: `${port}` };
    const env = { ...server, PATH: `${POSTGRES_BIN}:/usr/bin:/bin`, PGDATABASE: "postgres" };
    const options = { cwd: directory, env, uid: NOBODY, gid: NOBODY };
    return (await promisify(execFile)("sh", ["-ec", script], options)).stdout;
  }
  const start = (port: number) => sh(port, `pg_ctl start -l ${port}.log -o "-k $PGHOST"`);
  const passes = (port: number) => sh(port, "sh check-member && echo yes || :").then(Boolean);

  before(async function () {
    if (!HAS_POSTGRES) skip(this, "it needs PostgreSQL");
    directory = fs.mkdtempSync(join(tmpdir(), "skein-members-"));
    fs.chownSync(directory, NOBODY, NOBODY);
    const check = join(REPOSITORY, "examples/postgres-ha/bin/check-member");
    fs.writeFileSync(join(directory, "check-member"), fs.readFileSync(check));

    await sh(FIRST, `initdb --no-sync; echo "${SETTINGS}" >>$PGDATA/postgresql.conf`);
    await start(FIRST);
    await sh(FIRST, `pg_basebackup -D ${SECOND} --write-recovery-conf -c fast --no-sync`);
    await start(SECOND);
  });
  after(async () => {
    if (directory === "") return;
    for (const port of [FIRST, SECOND]) await sh(port, "pg_ctl stop -m immediate || :");
    fs.rmSync(directory, { recursive: true });
  });

  it("passes a primary and its standby, also after a restart", async () => {
    expect(await passes(FIRST)).to.equal(true);
    await until(WAIT_MS, "the new standby passes", () => passes(SECOND));

    await sh(FIRST, `psql -c "CREATE TABLE numbers AS SELECT generate_series(1, 100000)"`);
    await sh(SECOND, "pg_ctl stop");
    await start(SECOND);
    await until(WAIT_MS, "the restarted standby passes", () => passes(SECOND));
  });

  it("never passes a former primary that needs a rewind", async () => {
    await sh(SECOND, "pg_ctl promote");
    await sh(FIRST, `psql -c "CREATE TABLE lost ()"; pg_ctl stop -m immediate`);
    const follow = `echo "primary_conninfo = 'port=${SECOND}'" >>$PGDATA/postgresql.conf`;
    await sh(FIRST, `${follow}; touch $PGDATA/standby.signal`);
    await start(FIRST);

    for (let check = 1; check <= 40; check += 1) expect(await passes(FIRST)).to.equal(false);
    expect(await sh(FIRST, `cat ${FIRST}.log`)).to.include("started streaming");
  });
});

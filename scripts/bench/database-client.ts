/** Writes to a PostgreSQL with pgbench's tables, and counts what it acknowledges. */
import { execFile } from "node:child_process";
import { randomInt } from "node:crypto";
import { promisify } from "node:util";
import { POSTGRES_BIN } from "../../test/production/materials.ts";
import { pause } from "../../test/support/wait.ts";

const run = promisify(execFile);
/** With the start of `psql`, this gives about 15 commits a second. */
const WRITE_PAUSE_MS = 40;
const ROWS_PER_SCALE = 100_000;
const CHECKPOINT_PAUSE_MS = 200;

export class DatabaseClient {
  readonly #env: NodeJS.ProcessEnv;
  readonly #acknowledged: number[] = [];
  #attempts = 0;
  #rows = 0;

  constructor(host: string, port: number) {
    this.#env = {
      PGHOST: host,
      PGPORT: String(port),
      PGUSER: "postgres",
      PGPASSWORD: "bench",
      PGDATABASE: "bench",
      PGSSLMODE: "disable",
    };
  }

  /** Undefined if it fails. */
  query(sql: string): Promise<string | undefined> {
    return run(`${POSTGRES_BIN}/psql`, ["-XAt", "-c", sql], { env: this.#env }).then(
      ({ stdout }) => stdout,
      () => undefined,
    );
  }

  async fill(scale: number): Promise<void> {
    // The log of the whole load stays in the directory.
    await this.query(`ALTER SYSTEM SET min_wal_size = '${scale * 16}MB'`);
    await this.query(`ALTER SYSTEM SET max_wal_size = '${scale * 64}MB'`);
    await this.query("SELECT pg_reload_conf()");
    await run(`${POSTGRES_BIN}/pgbench`, ["-iq", "-IdtGvp", `-s${scale}`], { env: this.#env });
    await this.query("CREATE TABLE ledger (id int)");
    await this.query("CHECKPOINT");
    this.#rows = scale * ROWS_PER_SCALE;
  }

  /** Writes for `beforeMs`, during `work`, and once after it. Returns the longest gap in ms. */
  async measureLongestWait(beforeMs: number, work: () => Promise<unknown>): Promise<number> {
    let isDone = false;
    const done = pause(beforeMs)
      .then(work)
      .finally(() => (isDone = true));
    const writing = async (): Promise<number> => {
      let [last, longest] = [performance.now(), 0];
      for (let isLast = false; !isLast; await pause(WRITE_PAUSE_MS)) {
        const wasDone = isDone;
        if (!(await this.#write())) continue;
        longest = Math.max(longest, performance.now() - last);
        [last, isLast] = [performance.now(), wasDone];
      }
      return longest;
    };
    return (await Promise.all([writing(), done]))[0];
  }

  async checkpointUntil(work: Promise<unknown>): Promise<void> {
    const done = work.then(() => true);
    do await this.query("CHECKPOINT");
    while (!(await Promise.race([done, pause(CHECKPOINT_PAUSE_MS)])));
  }

  async countLost(): Promise<number> {
    const found = new Set((await this.query("SELECT id FROM ledger"))?.split("\n").map(Number));
    return this.#acknowledged.filter((id) => !found.has(id)).length;
  }

  async #write(): Promise<boolean> {
    const id = ++this.#attempts;
    const account = randomInt(this.#rows) + 1;
    const result = await this.query(
      `UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = ${account};
      INSERT INTO ledger VALUES (${id})`,
    );
    if (result !== undefined) this.#acknowledged.push(id);
    return result !== undefined;
  }
}

/**
 * Runs `skein chaos` on Debian's builds of systems whose guarantees are known, as a user without
 * root. The commands for Redis and etcd are read from the guide. `SKEIN_CHAOS_RUNS` is the number
 * of runs of each, and `SKEIN_TEST_VERBOSE=1` prints them and keeps their evidence.
 */
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { must } from "@skein/common/assert";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { runDownload } from "../support/download.ts";
import { COPY_SKEIN, EmulatedHost, HOST_CHECKOUT } from "../support/hosts.ts";
import { listBlocks } from "../support/manual-blocks.ts";

const RUNS = Number(process.env["SKEIN_CHAOS_RUNS"] ?? 5);
const IS_VERBOSE = Boolean(process.env["SKEIN_TEST_VERBOSE"]);
const RUN_MS_MAX = 1_200_000;
const GUIDE = new URL("../../docs/guides/replicated-systems.md", import.meta.url);

/** Debian 12 has NATS 2.9.10, which has lost writes in this test. */
const DOWNLOAD_NATS = fileURLToPath(new URL("download-nats.sh", import.meta.url));

const COPY_SYSTEMS = `cd ${HOST_CHECKOUT}
  cp -R examples/{etcd,redis-sentinel} ~/checkout/examples
  cp -R test/real-programs/systems/* ~/checkout`;

const LOST_SOME = /^Lost [\d,]+ of [\d,]+ acknowledged writes/m;
const LOST_NONE = /^Lost none of [\d,]+ acknowledged writes/m;
const ALL_PASSED = /^[1-9]\d* passed, 0 failed, 0 skipped/m;

interface Case {
  /** Commands that start the system. */
  readonly start: string;
  readonly chaos: string;
  readonly exitCode: number;
  readonly prints: readonly RegExp[];
}

/** Returns the guide's only command that has this text. */
function findInGuide(text: string): string {
  const found = listBlocks(readFileSync(GUIDE, "utf8"))
    .filter(({ language }) => language === "sh")
    .flatMap((block) => block.text.split(/(?<!\\)\n/))
    .filter((command) => command.includes(text));
  expect(found, `the guide's commands with ${text}`).to.have.lengthOf(1);
  return found.join("");
}

function retry(command: string): string {
  return `until ${command}; do [ $SECONDS -lt 120 ] || exit 1; sleep 1; done`;
}

function runPostgres(synchronousCommit: string): Pick<Case, "start" | "chaos"> {
  // Debian's /usr/bin/psql is a Perl script, whose start costs more than the write.
  const psql = "/usr/lib/postgresql/*/bin/psql postgres://postgres@$SKEIN_ADDRESS";
  return {
    start: `SYNCHRONOUS_COMMIT=${synchronousCommit} skein deploy -c postgres/compose.yml
      ${retry("pg_isready -h 127.0.0.1 -p 15432 -U postgres")}`,
    chaos: `skein chaos postgres --list '${psql} -c "TABLE ids"' \
      --write '${psql} -c "INSERT INTO ids VALUES (\\$\\$$SKEIN_ID\\$\\$)"'`,
  };
}

/** Each ID is a subject of the stream, whose description lists them. */
function runJetStream(): Pick<Case, "start" | "chaos"> {
  const request = "bash nats/request.sh";
  const stream = JSON.stringify({ name: "ids", subjects: ["ids.*"], num_replicas: 3 });
  // The second call quotes it for the shell.
  const filter = JSON.stringify(JSON.stringify({ subjects_filter: ">" }));
  return {
    start: `skein deploy -c nats/compose.yml
      ${retry(`${request} 127.0.0.1:14222 '$JS.API.STREAM.CREATE.ids' '${stream}'`)}`,
    chaos: `skein chaos nats --write '${request} $SKEIN_ADDRESS ids.$SKEIN_ID x' \
      --list '${request} $SKEIN_ADDRESS \\$JS.API.STREAM.INFO.ids ${filter}'`,
  };
}

const CASES: Readonly<Record<string, Case>> = {
  "finds that Redis Sentinel loses the writes of a primary that is cut off": {
    start: findInGuide("examples/redis-sentinel/compose.yml"),
    chaos: findInGuide("skein chaos redis"),
    exitCode: 1,
    // A client that stays with the majority loses a write or two, and one on the cut side dozens.
    prints: [/^cut-node\S* .* lost [\d,]{2,} writes/m, LOST_SOME],
  },
  "passes etcd with linearizable reads": {
    start: findInGuide("examples/etcd/compose.yml"),
    chaos: findInGuide("skein chaos etcd --no-stale-reads"),
    exitCode: 0,
    prints: [LOST_NONE, ALL_PASSED],
  },
  "finds stale reads, and no loss, in etcd with serializable reads": {
    start: findInGuide("examples/etcd/compose.yml"),
    chaos: findInGuide("--consistency s"),
    exitCode: 1,
    prints: [/(^cut-node\S* .* served \d+ stale reads?$[^]*){3}/m, LOST_NONE],
  },
  "finds that PostgreSQL loses writes with synchronous_commit off": {
    ...runPostgres("off"),
    exitCode: 1,
    prints: [/^kill-(task|node)\S* .* lost \d+ writes?/m, LOST_SOME],
  },
  "passes PostgreSQL with synchronous_commit on": {
    ...runPostgres("on"),
    exitCode: 0,
    prints: [LOST_NONE, ALL_PASSED],
  },
  "passes NATS JetStream with three replicas": {
    ...runJetStream(),
    exitCode: 0,
    prints: [LOST_NONE, ALL_PASSED],
  },
};

async function checkVerdict(host: EmulatedHost, expected: Case): Promise<void> {
  const cwd = `${host.home}/checkout`;
  const options = { cwd, env: { PATH: `${host.home}:${cwd}/packages/cli/bin:/usr/bin:/bin` } };
  await host.ok(`${COPY_SKEIN}\n${COPY_SYSTEMS}`);
  await host.ok(`set -e\nskein up --detach --no-dashboard\n${expected.start}`, options);

  const { code, out } = await host.run(`${expected.chaos} 2>&1`, options);
  if (IS_VERBOSE) console.log(`$ ${expected.chaos}\n${out}`);
  expect(code, out).to.equal(expected.exitCode);
  for (const pattern of expected.prints) expect(out, out).to.match(pattern);
  expect(out, out).not.to.match(/not recovered|not checked|crashed/);

  const page = must(/\/\S+\/report\.html/.exec(out)?.[0], `the page's path in: ${out}`);
  if (!IS_VERBOSE) rmSync(dirname(page), { recursive: true });
}

describe("skein chaos on replicated systems", function () {
  this.timeout(RUN_MS_MAX);
  let host: EmulatedHost | undefined;
  let nats = "";
  before(function () {
    needRoot(this);
    nats = mkdtempSync(join(tmpdir(), "skein-nats-"));
    runDownload(["sh", DOWNLOAD_NATS, nats]);
  });
  after(() => rmSync(nats, { recursive: true, force: true }));
  afterEach(() => host?.stop());

  for (let run = 1; run <= RUNS; run += 1) {
    for (const [title, expected] of Object.entries(CASES)) {
      it(`${title} (run ${run})`, async () => {
        host = await EmulatedHost.start("linux");
        copyFileSync(join(nats, "usr/sbin/nats-server"), join(host.home, "nats-server"));
        await checkVerdict(host, expected);
      });
    }
  }
});

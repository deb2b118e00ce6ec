/**
 * Replays sessions recorded with the docker CLI and Docker against Skein. The output must match,
 * except for ids, times, node and image names, and intermediate progress lines.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { IS_CLOSED } from "../support/closed-clone.ts";
import type { DockerResult } from "../support/docker-cli.ts";
import { CLIS, DockerCli, isRecordedVersion, readCliVersion } from "../support/docker-cli.ts";
import { findFreePort } from "../support/free-port.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";
import { asOlder, type Recorded } from "./older-cli.ts";

const FIXTURES = fileURLToPath(new URL("../fixtures/docker-cli", import.meta.url));
const SESSIONS = [
  ...["service", "stored-data", "network", "stack", "container"],
  ...["worker", "node", "swarm", "promotion"],
] as const;
/**
 * Read-only commands are retried until their output matches the recording. That includes
 * `service logs`: lines of stdout and stderr that a busy node finds in one poll have no order.
 */
const READS =
  /^(service|stack|node|network|config|secret|volume|plugin) (ls|ps|services|inspect|logs)\b/;
const SETTLE_MS = 60_000;

/** Each CLI gets a new cluster, because the sessions change nodes and settings. */
for (const cli of selectRows({ full: CLIS.slice(0, 1), long: CLIS.slice(-1) })) {
  describe(`recorded sessions with ${cli} ${readCliVersion(cli)}`, function () {
    this.timeout(120_000);
    const cluster = new LocalCluster("golden");
    const docker = new DockerCli(cluster, cli);
    const isOlder = !isRecordedVersion(cli);
    const directory = mkdtempSync(join(tmpdir(), "skein-golden-"));
    let port = 0;
    before(async () => {
      port = await findFreePort();
      mkdirSync(join(directory, "older"));
      for (const file of readdirSync(join(FIXTURES, "stack"))) {
        const text = readFileSync(join(FIXTURES, "stack", file), "utf8");
        const own = text.replaceAll("18396", String(port));
        writeFileSync(join(directory, file), own);
        // Copy every file for the older CLI, so that relative paths in compose files resolve.
        const versioned = file.endsWith(".yml") ? `version: "3.9"\n${own}` : own;
        writeFileSync(join(directory, "older", file), versioned);
      }
      await cluster.up(1, 3);
    });
    after(async () => {
      await cluster.down();
      rmSync(directory, { recursive: true });
    });

    for (const name of SESSIONS) {
      describe(name, () => {
        const steps: readonly Recorded[] = JSON.parse(
          readFileSync(join(FIXTURES, `${name}.json`), "utf8"),
        );
        after(() => docker.removeServices("web", "talk", "glob", "job", "s", "n", "dn", "c1"));
        for (const one of steps) {
          const step = isOlder ? asOlder(one) : one;
          if (step === undefined) continue;
          it(step.argv.join(" ").slice(0, 90), async () => {
            const argv = step.argv.map((arg) => local(arg));
            if (argv[1] === "rollback") await waitForRollback(argv.at(-1) ?? "");
            const ran = await settled(argv, step);
            if (step.out !== undefined) expect(seen(ran, step)).to.deep.equal(recorded(step));
            expect(ran.code, ran.err).to.equal(step.exit);
          });
        }
      });
    }

    function local(arg: string): string {
      const folder = isOlder ? "older" : ".";
      if (/^c\d?\.yml$|^ext\.yml$/.test(arg)) return join(directory, folder, arg);
      return arg.replace("18396", String(port));
    }

    /** The docker CLI returns before a rollback's `monitor` ends, and a second one would join. */
    async function waitForRollback(service: string): Promise<void> {
      await until(SETTLE_MS, "no rollback runs", async () => {
        const { out } = await docker.run(["service", "inspect", service]);
        return !out.includes("rollback_started");
      });
    }

    async function settled(argv: readonly string[], step: Recorded): Promise<DockerResult> {
      const end = performance.now() + SETTLE_MS;
      for (;;) {
        const ran = await docker.run(argv, step.stdin, step.node);
        const isThere = String(seen(ran, step)) === String(recorded(step));
        if (!READS.test(argv.join(" "))) return ran;
        if (isThere || performance.now() > end) return ran;
        await pause(100);
      }
    }

    function seen(ran: DockerResult, step: Recorded): readonly string[] {
      const own = (text: string): string => text.replaceAll(String(port), "18396");
      return recorded({ ...step, out: own(ran.out), err: own(ran.err) });
    }
  });
}

function recorded({ out = "", err = "", anyProgress, shape = same }: Recorded): readonly string[] {
  const lines = normal(out).filter((line) => anyProgress !== true || !line.startsWith("overall"));
  return [...shape(lines), "--", ...shape(normal(err))];
}

const same = (lines: readonly string[]): readonly string[] => lines;

/** Normalizes and sorts the lines, because output from several nodes has no defined order. */
function normal(text: string): readonly string[] {
  const lines = text
    .replaceAll("\r", "")
    .replaceAll(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g, "CERTIFICATE")
    .split("\n")
    .map((line) => normalLine(line))
    .filter((line) => line !== "" && !isPassing(line));
  return [...new Set(lines)].toSorted();
}

const RULES: readonly (readonly [RegExp, string])[] = [
  [/ \(x\d+\)$/, ""],
  [/((nginx|redis):alpine|nginx:1\.25|busybox:latest)(@sha256:[0-9a-f]{64})?/g, "IMAGE"],
  [/\bhost(:latest)?(?= *$| +(\*:|"|\w+-\d\b))/g, "IMAGE"],
  [/(Image": ?"|Image:\s+)host(:latest)?/g, "$1IMAGE"],
  [/\b(m1|w1|w2|manager-1|worker-\d)\b/g, "NODE"],
  [/\b(10\.99\.0\.1\d|127\.0\.\d+\.\d+)(:2377)?/g, "ADDRESS"],
  [/\b(20\.10\.24\+dfsg1|0\.\d+\.\d+)(?= *$)/, "VERSION"],
  [/(Issuer (Subject|Public Key):\s+)\S+/, "$1..."],
  [/\b\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME"],
  [/\b\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)? \+0000 (UTC|utc)/g, "TIME"],
  [/(\d+|About an?|[Ll]ess than a) (second|minute|hour)s? ago/g, "AGO"],
  [/SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}/g, "TOKEN"],
  [/SWMKEY-1-[0-9A-Za-z+/=]+/g, "KEY"],
  [/\b[0-9a-f]{64}\b/g, "ID"],
  [/\b[0-9a-z]{25}\b/g, "ID"],
  [/\b(?=[a-z]*\d)[0-9a-z]{12}\b/g, "ID"],
  // One short id in fifty has no digit, so match those by their position.
  [/(^|"ID":"|\.\d+\.)[0-9a-z]{12}(?=$| |"|@)/g, "$1ID"],
  [/"\d+\.\d+\.\d+\.\d+(\/\d+)?"/g, '"ADDRESS"'],
  [/"Index": \d+/, '"Index": N'],
  [/(vxlanid_list": ")\d+/, "$1N"],
  // This field is new in API 1.48; the recorded daemon speaks 1.41.
  [/"EnableIPv4": true,/, ""],
  [/"IPv4":"(true|false)"/, '"IPv4":"?"'],
  [/(TargetPort = |->|u003e)(80|3080)\b/g, "$1PORT"],
  [/\b(8080|8081|18396)\b/g, "PORT"],
  [/\b(line|err) \d+/g, "$1 N"],
  // Docker prints the service's id here.
  [/(is in use by service) \S+/, "$1 NAME"],
  [/\s+/g, " "],
];

function normalLine(line: string): string {
  return RULES.reduce((text, [pattern, by]) => text.replace(pattern, by), line).trim();
}

const PASSING =
  /^\d+\/\d+:|^verify: Waiting|progress: waiting|^active tasks|^(Args|Dir|Init):|^Name: NODE$/;

/** Matches intermediate progress, and lines that differ because the tests run other programs. */
function isPassing(line: string): boolean {
  const progress = /(\d+) out of (\d+) tasks/.exec(line);
  if (progress !== null && progress[1] !== progress[2]) return true;
  return PASSING.test(line) || (IS_CLOSED && line === "User: root");
}

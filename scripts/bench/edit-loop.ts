/** What it costs to run a project again after one changed line, at two sizes. */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import { reportSamples } from "./report.ts";
import { takeSamples, takeTurns } from "./turns.ts";
import { listProcessIds, readProc } from "./usage.ts";

const FILES = { small: 20, large: 10_000 } as const;
const FILES_PER_PACKAGE = 20;
/** A younger file has no stamp, and is sent again. */
const STAMP_AGE_MS = 3000;
/** Lets the nodes finish what a command has started. */
const SETTLE_MS = 300;
/** Of the times in /proc/PID/stat. */
const TICK_MS = 10;

type Project = keyof typeof FILES;

export async function benchEditLoop(rounds: number): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "skein-edit-"));
  const cluster = new LocalCluster("bench");
  try {
    writeProject(root, "small");
    writeProject(root, "large");
    await Promise.all([cluster.up(1, 1), pause(STAMP_AGE_MS)]);
    await measureLoop(cluster, root, rounds);
  } finally {
    await cluster.down();
    await removeTree(root);
  }
}

async function measureLoop(cluster: LocalCluster, root: string, rounds: number): Promise<void> {
  const where = { cwd: root, env: { XDG_CACHE_HOME: join(root, "cache") } };
  const run = (name: Project, ...flags: readonly string[]): Promise<number> =>
    measureCpuMs(cluster, () =>
      cluster.skeinIn(where, "run", "--update-monitor", "100ms", ...flags, `./${name}`),
    );
  const edit = async (name: Project, round: number): Promise<number> => {
    const word = `edit-${round}`;
    writeProgram(root, name, word);
    const ms = await run(name, "--update");
    await until(10_000, `${name} prints ${word}`, async () =>
      (await cluster.skein("logs", "--raw", name)).includes(word),
    );
    return ms;
  };
  const copy = (round: number): Promise<number> => {
    const script = `mkdir copy${round} && tar -C large -c . | tar -C copy${round} -x`;
    return measureCpuMs(undefined, () => promisify(execFile)("sh", ["-c", script], where));
  };

  await run("small");
  const first = await run("large");
  const [small = [], large = [], tar = []] = await takeTurns(
    rounds,
    ["small", "large", "tar"] as const,
    (subject, round) => (subject === "tar" ? copy(round) : edit(subject, round)),
  );
  await pause(STAMP_AGE_MS);
  await run("large", "--update");
  const unchanged = await takeSamples(rounds, () => run("large", "--update"));

  const peer = { name: "tar", values: tar };
  const about = (name: string) =>
    ({ bench: "edit-loop", case: name, unit: "ms of CPU", better: "lower" }) as const;
  const added = large.map((ms, round) => ms - (small[round] ?? 0));
  reportSamples(about("an edit, 20 unchanged files"), small);
  reportSamples(about("an edit, 10,000 unchanged files"), large, peer);
  reportSamples(about("what the 10,000 unchanged files add"), added, peer);
  reportSamples(about("no edit, 10,000 files"), unchanged, peer);
  reportSamples(about("the first run, 10,000 files"), [first], peer);
}

function writeProject(root: string, name: Project): void {
  for (let at = 0; at < FILES[name]; at += 1) {
    const directory = join(root, name, `node_modules/p${Math.floor(at / FILES_PER_PACKAGE)}`);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, `f${at}.js`), `// ${at}\n`.repeat(150));
  }
  writeFileSync(join(root, name, "package.json"), '{ "scripts": { "start": "node server.js" } }');
  writeProgram(root, name, "first");
}

function writeProgram(root: string, name: Project, word: string): void {
  const program = `console.log("${word}");\nsetInterval(() => {}, 1e6);\n`;
  writeFileSync(join(root, name, "server.js"), program);
}

/** The CPU time of the processes that `work` runs, and of the cluster's meanwhile. */
async function measureCpuMs(
  cluster: LocalCluster | undefined,
  work: () => Promise<unknown>,
): Promise<number> {
  const read = (): number =>
    readTimes(process.pid).children + (cluster ? sumProcessTree(cluster.launcherPid()) : 0);
  const before = read();
  await work();
  await pause(SETTLE_MS);
  return (read() - before) * TICK_MS;
}

/** Includes the processes that have ended, whose times go to the parent that waits for them. */
function sumProcessTree(top: number): number {
  const all = listProcessIds().map((pid) => ({ pid, ...readTimes(pid) }));
  const sumBelow = (pid: number): number =>
    all
      .filter(({ parent }) => parent === pid)
      .reduce((sum, child) => sum + child.own + child.children + sumBelow(child.pid), 0);
  const { own, children } = readTimes(top);
  return own + children + sumBelow(top);
}

/** In ticks. The numbers of the fields are those of proc(5). */
function readTimes(pid: number): { parent: number; own: number; children: number } {
  const fields = readProc(`${pid}/stat`)
    .replace(/^.*\) /s, "")
    .split(" ");
  const field = (number: number): number => Number(fields[number - 3] ?? 0);
  return { parent: field(4), own: field(14) + field(15), children: field(16) + field(17) };
}

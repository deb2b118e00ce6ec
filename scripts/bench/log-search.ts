/** The CPU time of `skein logs`, beside a plain program that reads the same lines. */
import { spawnSync } from "node:child_process";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import { reportSamples } from "./report.ts";
import { takeSamples, takeTurns } from "./turns.ts";
import { readProc } from "./usage.ts";

const LINE_BYTES = 100;
const SEARCHED_LINES = 500_000;
const PRINTED_LINES = 100_000;
/** By then, the node has sent the managers their copies of the output. */
const SETTLE_MS = 10_000;
const COMMAND_MS_MAX = 120_000;
/** `/proc` counts CPU time in ticks of this length. */
const TICK_MS = 10;

interface Case {
  readonly name: string;
  readonly flags: readonly string[];
  readonly service: string;
  /** What the peer tests each line with. */
  readonly pattern: string;
  readonly printedLines: number;
}

const CASES: readonly Case[] = [
  {
    name: "search 50 MB",
    flags: ["--grep", "needle"],
    service: "large",
    pattern: "needle",
    printedLines: 1,
  },
  { name: "print 10 MB", flags: [], service: "small", pattern: "^", printedLines: PRINTED_LINES },
];

export async function benchLogSearch(rounds: number): Promise<void> {
  const cluster = new LocalCluster("bench");
  try {
    await cluster.up(1, 1);
    await startPrinter(cluster, "large", SEARCHED_LINES);
    await startPrinter(cluster, "small", PRINTED_LINES);
    await pause(SETTLE_MS);
    for (const each of CASES) await compare(cluster, each, rounds);
    const tail = buildCommand(cluster, ["--tail", "1", "large"]);
    const times = await takeSamples(rounds, () => measureCpuMs(cluster, tail, 1));
    reportSamples(describe("print the last line"), times);
  } finally {
    await cluster.down();
  }
}

async function startPrinter(cluster: LocalCluster, name: string, count: number): Promise<void> {
  const path = join(cluster.stateDir, `${name}.log`);
  const lines = Array.from({ length: count }, (_, at) => {
    const text = `request ${at} GET /items/${at % 977} ${at === count - 1 ? "needle" : 200}`;
    return `${text.padEnd(LINE_BYTES - 1)}\n`;
  });
  writeFileSync(path, lines.join(""));
  const user = process.getuid?.() === 0 ? ["--user", "root"] : [];
  const program = ["sh", "-c", 'cat "$0"; exec sleep 9999', path];
  await cluster.skein("run", "--detach", "--name", name, ...user, "--", ...program);
  await until(COMMAND_MS_MAX, `the last line of ${name}`, async () => {
    const { bytes } = await cluster.request(`GET /services/${name}/logs?stdout=1&tail=1`);
    return bytes.includes("needle");
  });
}

async function compare(cluster: LocalCluster, wanted: Case, rounds: number): Promise<void> {
  const { name, flags, service, pattern, printedLines } = wanted;
  const program = `readline.createInterface(fs.createReadStream(process.argv[1]))
    .on("line", (line) => /${pattern}/.test(line) && console.log(line))`;
  const peer = ["-e", program, join(cluster.stateDir, `${service}.log`)];
  const [ours = [], values = []] = await takeTurns(
    rounds,
    [buildCommand(cluster, [...flags, service]), peer],
    (argv) => measureCpuMs(cluster, argv, printedLines),
  );
  reportSamples(describe(name), ours, { name: "readline", values });
}

function describe(name: string) {
  return { bench: "log-search", case: name, unit: "ms of CPU", better: "lower" } as const;
}

function buildCommand({ stateDir, name }: LocalCluster, args: readonly string[]): string[] {
  const skein = join(REPOSITORY, "packages/cli/bin/skein");
  return ["--", skein, "--state-dir", stateDir, "--cluster", name, "logs", ...args];
}

/** Runs Node.js with these arguments, and checks how many lines it prints. */
async function measureCpuMs(
  cluster: LocalCluster,
  args: readonly string[],
  printedLines: number,
): Promise<number> {
  const path = join(cluster.stateDir, "printed");
  const output = openSync(path, "w");
  const nodes = args[0] === "-e" ? [] : cluster.nodes().flatMap(({ pids }) => Object.values(pids));
  const before = readCpuMs(nodes);
  const { status } = spawnSync(process.execPath, args, {
    stdio: ["ignore", output, "inherit"],
    timeout: COMMAND_MS_MAX,
  });
  const usedMs = readCpuMs(nodes) - before;
  closeSync(output);
  const lines = readFileSync(path, "latin1").split("\n").length - 1;
  if (status !== 0 || lines !== printedLines) {
    throw new Error(`node ${args.join(" ")} printed ${lines} lines, and ended with ${status}`);
  }
  return usedMs;
}

/** The time of these processes, with their ended threads, and of this one's ended children. */
function readCpuMs(pids: readonly number[]): number {
  const sum = (pid: number, from: number): number => {
    const fields = readProc(`${pid}/stat`).replace(/.*\) /s, "").split(" ");
    return Number(fields[from]) + Number(fields[from + 1]);
  };
  const [ownTimes, childTimes] = [11, 13];
  return (
    TICK_MS * pids.reduce((all, pid) => all + sum(pid, ownTimes), sum(process.pid, childTimes))
  );
}

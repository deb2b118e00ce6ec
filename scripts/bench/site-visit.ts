/** Sends a crowd to a site, and watches its servers and its shop meanwhile. */
import { fileURLToPath } from "node:url";
import type { BenchMachine } from "./machine.ts";
import { runProgram } from "./programs.ts";
import type { Site } from "./site.ts";
import { checkVisitorsLine, limitBackLine, openVisitorsLine } from "./site-lines.ts";
import { type NeighborFailures, startNeighbor } from "./site-neighbor.ts";
import { PROXY_COMMAND, SERVER_COMMAND } from "./site-programs.ts";
import type { Crowd, PhotoCounts } from "./site-visitors.ts";
import { readProc } from "./usage.ts";

const VISITORS = fileURLToPath(new URL("site-visitors.ts", import.meta.url));
const SAMPLE_MS = 100;
const BACK_MEGABITS = 1000;

export interface SiteVisit {
  readonly site: Site;
  readonly photos: PhotoCounts;
  readonly neighbor: NeighborFailures;
  /** The memory of each server's proxy, in MiB. */
  readonly idle: readonly number[];
  readonly peaks: readonly number[];
  /** The processes from before the visit that have ended. */
  readonly killed: readonly string[];
}

/** Prints the reasons of failures too. Call it once for a site. */
export async function visitSite(site: Site, crowd: Crowd): Promise<SiteVisit> {
  const { front, back, machines } = site;
  const from = await openVisitorsLine(site);
  if (back !== front) limitBackLine(site, BACK_MEGABITS);

  const servers = machines
    .flatMap((machine) => findProcesses(machine, PROXY_COMMAND, SERVER_COMMAND))
    .map((pid) => ({ pid, name: readProc(`${pid}/comm`).trim() }));
  // Reading a command line can block once a server is out of memory.
  const proxies = machines.map((machine) => findProcesses(machine, PROXY_COMMAND));
  const idle = proxies.map(sumMebibytes);
  if (idle[0] === 0) throw new Error(`No process of ${site.proxy} matches ${PROXY_COMMAND}`);

  const stopNeighbor = await startNeighbor(front.address);
  let peaks = idle;
  const sampler = setInterval(() => {
    peaks = proxies.map((pids, at) => Math.max(peaks[at] ?? 0, sumMebibytes(pids)));
  }, SAMPLE_MS);
  const args = ["--import=tsx", VISITORS, from, front.address, JSON.stringify(crowd)];
  const stdout = await runProgram([process.execPath, ...args]);
  const neighbor = await stopNeighbor();
  clearInterval(sampler);
  checkVisitorsLine(site);

  const photos: PhotoCounts = JSON.parse(stdout);
  const killed = servers.flatMap(({ pid, name }) => (readAnonymousKibibytes(pid) > 0 ? [] : name));
  const shop = [...new Set(Object.values(neighbor).flat())];
  const details = { killed, peaks, shop, photos };
  console.error(`${site.proxy}, ${site.placement}: ${JSON.stringify(details)}`);
  return { site, photos, neighbor, idle, peaks, killed };
}

export function readProxyMebibytes(machine: BenchMachine): number {
  return sumMebibytes(findProcesses(machine, PROXY_COMMAND));
}

/** Counts anonymous memory, because a server that runs short drops the pages of files. */
function sumMebibytes(pids: readonly number[]): number {
  return Math.round(pids.reduce((sum, pid) => sum + readAnonymousKibibytes(pid), 0) / 1024);
}

function readAnonymousKibibytes(pid: number): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(readProc(`${pid}/status`))?.[1] ?? 0);
}

function findProcesses(machine: BenchMachine, ...commands: readonly RegExp[]): readonly number[] {
  return machine
    .listProcesses()
    .filter((pid) => commands.some((command) => command.test(readProc(`${pid}/cmdline`))));
}

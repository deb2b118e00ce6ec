/** What an idle manager takes from its server: beside Swarm, and by its number of containers. */
import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { listAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { PROBE_IMAGE, writeProbeImage } from "../../test/differential/probe-image.ts";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { pause, until } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { SKEIN_ENGINE, SWARM_ENGINE } from "./engines.ts";
import { BenchMachine } from "./machine.ts";
import { type Engine, Orchestrator } from "./orchestrator.ts";
import { reportSamples } from "./report.ts";
import { listMissingRequirements, SWARM_REQUIREMENTS } from "./requirements.ts";
import { takeSamples } from "./turns.ts";
import { measureCpuPercent, pssMegabytes, readProc } from "./usage.ts";

const CONTAINERS = 10;
const REPLICAS = [0, 10, 50];
const APP = "httpd";
const APP_ARGS = [APP, "-f", "-p", "3000", "-h", "/etc"];
/** An idle Go program collects its garbage every two minutes. */
const SETTLE_MS = 130_000;
const WINDOW_MS = 10_000;
const WAIT_MS_MAX = 90_000;
const UNITS = { memory: "MB", cpu: "% of a core", disk: "MB" } as const;
const CASES = {
  memory: "memory (PSS) of a manager with ten containers",
  cpu: "CPU when idle",
  disk: "state on disk",
} as const;

type Footprint = Readonly<Record<keyof typeof CASES, number>>;

interface Server {
  readonly engine: Engine;
  readonly containers: number;
  create(system: Orchestrator, image: string, containers: number): Promise<void>;
}

export async function benchFootprint({ rounds, short }: BenchOptions): Promise<void> {
  const hasSwarm = listMissingRequirements(SWARM_REQUIREMENTS).length === 0;
  const engines = [withOwnNode(SKEIN_ENGINE), ...(hasSwarm ? [SWARM_ENGINE] : [])];
  const servers: readonly Server[] = [
    ...engines.map((engine) => ({ engine, containers: CONTAINERS, create: createSingleServices })),
    ...REPLICAS.map((containers) => ({ engine: SKEIN_ENGINE, containers, create: createReplicas })),
  ];
  const hosts = new BridgedHosts(servers.length);
  const machines = servers.map((_, at) => new BenchMachine(hosts, at + 1));
  try {
    await hosts.make();
    const archive = join(tmpdir(), "image.tar");
    await writeProbeImage(archive);
    for (const [at, server] of servers.entries()) {
      await startContainers(server, must(machines[at], "a machine"), archive);
    }
    await pause(short ? SETTLE_MS / 2 : SETTLE_MS);
    const samples = await takeSamples(rounds, () => measureFootprints(machines));
    for (const key of ["memory", "cpu", "disk"] as const) {
      const valuesOf = (at: number): number[] => samples.flatMap((all) => all[at]?.[key] ?? []);
      reportSamples(
        { bench: "footprint", case: CASES[key], unit: UNITS[key], better: "lower" },
        valuesOf(0),
        hasSwarm ? { name: SWARM_ENGINE.name, values: valuesOf(1) } : undefined,
      );
    }
    const cpu = REPLICAS.map((_, at) =>
      samples.flatMap((all) => all[engines.length + at]?.cpu ?? []),
    );
    reportCpuByReplicas(cpu);
    for (const machine of machines) printMemory(machine);
  } finally {
    await Promise.all(machines.map((machine) => machine.remove()));
    await hosts.remove();
  }
}

function reportCpuByReplicas(samples: readonly (readonly number[])[]): void {
  const empty = { name: "no replicas", values: samples[0] ?? [] };
  for (const [at, values] of samples.entries()) {
    const name = `CPU with ${REPLICAS[at]} idle replicas`;
    reportSamples(
      { bench: "footprint", case: name, unit: UNITS.cpu, better: "lower" },
      values,
      at > 0 ? empty : undefined,
    );
  }
}

/** PSS would charge a part of the shared pages of Node.js to the benchmark's own processes. */
function withOwnNode(engine: Engine): Engine {
  const node = join(tmpdir(), basename(process.execPath));
  copyFileSync(process.execPath, node);
  return { ...engine, command: (...args) => engine.command(...args).with(0, node) };
}

async function startContainers(
  { engine, containers, create }: Server,
  machine: BenchMachine,
  archive: string,
): Promise<void> {
  const system = new Orchestrator(engine, [machine]);
  await system.start();
  const socket = must(system.targets[0], "a manager");
  const image = await engine.loadImage({ archive, name: PROBE_IMAGE }, socket, [socket]);
  await create(system, image, containers);
  await until(WAIT_MS_MAX, `${engine.name} runs all tasks`, async () => {
    const states = listAt(await system.call("GET /tasks")).map((task) =>
      textAt(task, "Status", "State"),
    );
    return states.filter((state) => state === "running").length === containers;
  });
}

async function createSingleServices(
  system: Orchestrator,
  Image: string,
  count: number,
): Promise<void> {
  for (let at = 0; at < count; at += 1) {
    await system.call("POST /services/create", {
      Name: `web-${at}`,
      TaskTemplate: { ContainerSpec: { Image, Args: APP_ARGS } },
      // Swarm's routing mesh needs IPVS, which not every kernel has.
      EndpointSpec: {
        Ports: [{ PublishMode: "host", PublishedPort: 3000 + at, TargetPort: 3000 }],
      },
    });
  }
}

async function createReplicas(system: Orchestrator, Image: string, count: number): Promise<void> {
  if (count === 0) return;
  await system.call("POST /networks/create", { Name: "back", Driver: "overlay" });
  await system.call("POST /services/create", {
    Name: "web",
    Mode: { Replicated: { Replicas: count } },
    TaskTemplate: { ContainerSpec: { Image, Args: APP_ARGS }, Networks: [{ Target: "back" }] },
    EndpointSpec: { Ports: [{ PublishedPort: 3000, TargetPort: 3000 }] },
  });
}

/** All windows cover the same time, in which the benchmark does nothing else. */
async function measureFootprints(machines: readonly BenchMachine[]): Promise<readonly Footprint[]> {
  const cpu = await Promise.all(machines.map(listDaemons).map(measureCpuWithChildren));
  return machines.map((machine, at) => ({
    ...measureSizes(machine),
    cpu: must(cpu[at], "a window"),
  }));
}

async function measureCpuWithChildren(pids: readonly number[]): Promise<number> {
  const readReapedMs = (): number =>
    pids
      .flatMap((pid) => readProcessStat(pid) ?? [])
      .reduce((sum, { cpuMs, ownCpuMs }) => sum + cpuMs - ownCpuMs, 0);
  const before = readReapedMs();
  const own = await measureCpuPercent(pids, WINDOW_MS);
  return own + (100 * (readReapedMs() - before)) / WINDOW_MS;
}

function measureSizes(machine: BenchMachine): Omit<Footprint, "cpu"> {
  const pids = listDaemons(machine);
  const memory = pids.map(pssMegabytes).reduce((sum, size) => sum + size, 0);
  const disk = Number.parseInt(execFileSync("du", ["-skx", machine.directory]).toString(), 10);
  return { memory, disk: disk / 1024 };
}

function printMemory(machine: BenchMachine): void {
  const sizes = new Map<string, number>();
  for (const pid of listDaemons(machine)) {
    const [program = "", ...args] = readProc(`${pid}/cmdline`).split("\0");
    const name = basename(args.find((arg) => arg.endsWith(".mjs")) ?? program);
    sizes.set(name, (sizes.get(name) ?? 0) + pssMegabytes(pid));
  }
  console.error([...sizes].map(([name, size]) => `${name}: ${size.toFixed(1)} MB`).join(", "));
}

/** Leaves out the apps, and zombies, which have no command line. */
function listDaemons(machine: BenchMachine): readonly number[] {
  const isDaemon = (line: string): boolean => line !== "" && !line.startsWith(APP);
  return machine.listProcesses().filter((pid) => isDaemon(readProc(`${pid}/cmdline`)));
}

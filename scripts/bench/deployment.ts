/** The time from a first deploy, or from a one-line change, until the replicas serve it. */
import { execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { listAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { PROBE_IMAGE, writeProbeImage } from "../../test/differential/probe-image.ts";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { buildRelease, RELEASE_0_14 } from "../../test/support/last-release.ts";
import { pause, until } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import {
  APP_REPLICAS,
  createBuildContext,
  FETCH_PAGE,
  writeComposeFile,
  writePage,
} from "./deployment-app.ts";
import { CLI_PATH, createSkeinEngine, SKEIN_ROOT, SWARM_ENGINE } from "./engines.ts";
import { BenchMachine } from "./machine.ts";
import { Orchestrator } from "./orchestrator.ts";
import { reportTimes } from "./report.ts";
import { listMissingRequirements, SWARM_REQUIREMENTS } from "./requirements.ts";
import { takeTurns } from "./turns.ts";

const WAIT_MS_MAX = 180_000;
const POLL_MS = 100;
/** Skein sends a younger file twice, and the unchanged files of a real project are older. */
const FILE_AGE_MS = 3000;
const BASE_IMAGE = "base:v1";
const STACK = "shop";
const ALL_SERVING = "edit -> all replicas serve it";

/** A cluster, and the commands that its user types. */
interface DeploymentSystem {
  readonly cluster: Orchestrator;
  readonly image: string;
  /** The command line, up to the subcommand, for the node with this socket. */
  cli(socket: string): readonly string[];
  load(archive: string): readonly string[];
  /** The subcommands of one deployment. */
  deploy(context: string, composeFile: string): readonly (readonly string[])[];
  /** The line that says that the nodes can fetch the image. */
  readonly stored: RegExp;
}

type Phases = Readonly<Record<string, number>>;
type LineListener = (line: string) => void;

export async function benchDeployment({ rounds, short }: BenchOptions): Promise<void> {
  const hosts = new BridgedHosts(7);
  const machines = Array.from({ length: 7 }, (_, at) => new BenchMachine(hosts, at + 1));
  const missing = listMissingRequirements([...SWARM_REQUIREMENTS, "docker-registry"]);
  try {
    await hosts.make();
    const systems = [describeSkein(machines.slice(0, 3))];
    if (!short && missing.length === 0) {
      const registry = await startRegistry(must(machines[6], "a machine for the registry"));
      systems.push(describeSwarm(machines.slice(3, 6), registry));
    }
    const archive = join(tmpdir(), "image.tar");
    await writeProbeImage(archive);
    for (const system of systems) {
      await system.cluster.start();
      await runCli(system, system.load(archive));
    }
    if (!short) {
      await buildBaseImage(systems);
      const createContext = (): string => createBuildContext(BASE_IMAGE, false);
      await compare("200 MB base image", createContext, systems, rounds);
    }
    await compare("200 MB context", () => createBuildContext(PROBE_IMAGE, true), systems, rounds);
  } finally {
    await Promise.all(machines.map((machine) => machine.remove()));
    await hosts.remove();
  }
}

export async function benchFirstDeploy({ rounds, short }: BenchOptions): Promise<void> {
  const context = createBuildContext(PROBE_IMAGE, true);
  const archive = join(tmpdir(), "image.tar");
  await writeProbeImage(archive);
  const roots = short ? [SKEIN_ROOT] : [SKEIN_ROOT, buildRelease(RELEASE_0_14).root];

  const [ours = [], times] = await takeTurns(rounds, roots, async (root) => {
    const hosts = new BridgedHosts(3);
    const machines = [1, 2, 3].map((at) => new BenchMachine(hosts, at));
    const system = describeSkein(machines, root);
    try {
      await hosts.make();
      await system.cluster.start();
      await runCli(system, system.load(archive));
      const phases = await timeDeployment(system, context);
      console.error(`${root}: ${JSON.stringify(phases)}`);
      return must(phases[ALL_SERVING], "the total");
    } finally {
      await Promise.all(machines.map((machine) => machine.remove()));
      await hosts.remove();
    }
  });
  const peer = times && { name: "Skein 0.14.6", times };
  reportTimes("first-deploy", "200 MB to three servers", ours, peer);
}

function describeSkein(machines: readonly BenchMachine[], root = SKEIN_ROOT): DeploymentSystem {
  return {
    cluster: new Orchestrator(createSkeinEngine(root), machines),
    image: STACK,
    cli: (socket) => ["env", `SKEIN_HOST=unix://${socket}`, process.execPath, join(root, CLI_PATH)],
    load: (archive) => ["image", "load", archive],
    deploy: (_context, file) => [["stack", "deploy", "-c", file, STACK]],
    stored: /^Successfully tagged/,
  };
}

function describeSwarm(machines: readonly BenchMachine[], registry: string): DeploymentSystem {
  const image = `${registry}/${STACK}`;
  return {
    cluster: new Orchestrator(SWARM_ENGINE, machines),
    image,
    cli: (socket) => ["env", "DOCKER_BUILDKIT=0", "docker", `--host=unix://${socket}`],
    load: (archive) => ["image", "load", "-i", archive],
    deploy: (context, file) => [
      ["build", "-t", image, context],
      ["push", image],
      ["stack", "deploy", "-c", file, STACK],
    ],
    stored: /^latest: digest: /,
  };
}

async function buildBaseImage(systems: readonly DeploymentSystem[]): Promise<void> {
  const base = createBuildContext(PROBE_IMAGE, true);
  // With two sources, both builders make one layer, so both systems get the same base image.
  writeFileSync(join(base, "Dockerfile"), `FROM ${PROBE_IMAGE}\nCOPY Dockerfile files /base/\n`);
  await Promise.all(systems.map((system) => runCli(system, ["build", "-t", BASE_IMAGE, base])));
}

/** Returns its address. */
async function startRegistry(machine: BenchMachine): Promise<string> {
  const addr = `${machine.address}:5000`;
  const storage = { filesystem: { rootdirectory: join(machine.directory, "data") } };
  const file = join(machine.directory, "config.yml");
  writeFileSync(file, JSON.stringify({ version: "0.1", storage, http: { addr } }));
  await machine.run(["docker-registry", "serve", file]).waitUntil(() => fetch(`http://${addr}/`));
  return addr;
}

/** The first system is Skein. */
async function compare(
  name: string,
  createContext: () => string,
  systems: readonly DeploymentSystem[],
  rounds: number,
): Promise<void> {
  const apps = systems.map((system) => ({ system, context: createContext() }));
  await pause(FILE_AGE_MS);
  // The first deployment is not measured.
  await Promise.all(apps.map(({ system, context }) => timeDeployment(system, context)));
  const [ours = [], theirs] = await takeTurns(rounds, apps, async ({ system, context }) => {
    const phases = await timeDeployment(system, context);
    console.error(`${system.cluster.name}: ${name}: ${JSON.stringify(phases)}`);
    return phases;
  });
  for (const phase of Object.keys(ours[0] ?? {})) {
    const pick = (samples: readonly Phases[]) => samples.map((sample) => sample[phase] ?? 0);
    const peer = theirs && { name: SWARM_ENGINE.name, times: pick(theirs) };
    reportTimes("release", `${name}: ${phase}`, pick(ours), peer);
  }
}

/** Changes the page and deploys it. Ends when the cluster is idle again. */
async function timeDeployment(system: DeploymentSystem, context: string): Promise<Phases> {
  const page = randomUUID();
  const file = writeComposeFile(context, system.image);
  const old = new Set((await listRunningTasks(system)).map((task) => textAt(task, "ID")));
  writePage(context, page);
  const since = performance.now();
  const now = (): number => Math.round(performance.now() - since);
  const marks: { first?: number; last?: number; stored?: number } = {};
  const runCommands = async (): Promise<void> => {
    for (const args of system.deploy(context, file)) {
      await runCli(system, args, (line) => {
        if (line.startsWith("Step 1/")) marks.first = now();
        // The last step changes no file, so it ends as it begins.
        if (/^Step (\d+)\/\1 /.test(line)) marks.last = now();
        if (system.stored.test(line)) marks.stored = now();
      });
    }
  };
  const watchTasks = async (): Promise<readonly [number, number, number]> => {
    const isNew = (task: unknown): boolean => !old.has(textAt(task, "ID"));
    await waitForTasks(system, (tasks) => tasks.some(isNew));
    const firstServing = now();
    await waitForTasks(system, (tasks) => tasks.filter(isNew).length === APP_REPLICAS);
    const serving = now();
    await waitForTasks(system, (tasks) => tasks.every(isNew));
    return [firstServing, serving, now()];
  };
  const [[firstServing, serving, replaced]] = await Promise.all([watchTasks(), runCommands()]);
  await checkReplicas(system, page);
  const first = must(marks.first, "the first step");
  const last = must(marks.last, "the last step");
  const stored = must(marks.stored, "the stored image");
  return {
    "edit -> the first replica serves it": firstServing,
    [ALL_SERVING]: serving,
    "before the first step": first,
    build: last - first,
    "after the last step": stored - last,
    rollout: serving - stored,
    "edit -> no old task runs": replaced,
  };
}

/** In both systems, a task is `running` only after its health check has passed. */
async function listRunningTasks({ cluster }: DeploymentSystem): Promise<readonly unknown[]> {
  const tasks = listAt(await cluster.call("GET /tasks"));
  return tasks.filter((task) => textAt(task, "Status", "State") === "running");
}

/** Polls at a fixed interval, which bounds the error of a long wait too. */
async function waitForTasks(
  system: DeploymentSystem,
  isDone: (running: readonly unknown[]) => boolean,
): Promise<void> {
  const deadline = performance.now() + WAIT_MS_MAX;
  while (!isDone(await listRunningTasks(system))) {
    if (performance.now() > deadline) {
      const tasks = JSON.stringify(await system.cluster.call("GET /tasks"));
      throw new Error(`${system.cluster.name} did not replace its tasks: ${tasks}`);
    }
    await pause(POLL_MS);
  }
}

/** Also waits for the update's monitor period, so that it does not overlap the next deployment. */
async function checkReplicas(system: DeploymentSystem, page: string): Promise<void> {
  const { cluster } = system;
  for (const task of await listRunningTasks(system)) {
    const machine = cluster.findMachine(textAt(task, "NodeID"));
    const socket = must(cluster.targets[cluster.machines.indexOf(machine)], "a socket");
    const container = textAt(task, "Status", "ContainerStatus", "ContainerID");
    const args = [`--host=unix://${socket}`, "exec", container, ...FETCH_PAGE];
    const { stdout } = await promisify(execFile)("docker", args);
    if (stdout !== page) throw new Error(`A replica of ${cluster.name} serves "${stdout}"`);
  }
  await until(WAIT_MS_MAX, "the update is complete", async () => {
    const service = await cluster.call(`GET /services/${STACK}_web`);
    return textAt(service, "UpdateStatus", "State") !== "updating";
  });
}

/** Runs a subcommand against the first manager, and throws its output if it fails. */
async function runCli(system: DeploymentSystem, args: readonly string[], onLine?: LineListener) {
  const [program = "", ...flags] = system.cli(must(system.cluster.targets[0], "a manager"));
  const child = spawn(program, [...flags, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  const lines: string[] = [];
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => {
      lines.push(line);
      onLine?.(line);
    });
  }
  const [code] = await once(child, "close");
  if (code !== 0) throw new Error(`${args.join(" ")} failed:\n${lines.join("\n")}`);
}

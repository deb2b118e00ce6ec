/** A local cluster for a test suite. It is driven by the same `skein` command that users type. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { toPortPeer } from "@skein/common/model/link-faults";
import { LinkFiles } from "@skein/common/system/config/link-files";
import { connectApi } from "../commands/shared/requests.ts";
import { readClusterFile } from "../local/cluster-file.ts";
import { getClusterSocketPath } from "../local/paths.ts";
import { killProcessTrees, listLiveClusterPids, listProcessTrees } from "../local/processes.ts";
import { isClusterDirectory, resolveSocketDirectory } from "../local/state-directory.ts";
import { runChaos } from "./chaos.ts";
import { createTypedClient } from "./client.ts";
import { ClusterCommandRunner } from "./cluster-command.ts";
import type {
  LinkPeer,
  ProgramOptions,
  ProgramUrls,
  SkeinClient,
  SlowOptions,
  TestCluster,
  TestClusterOptions,
} from "./declarations.ts";
import { EvidenceRecorder } from "./evidence-recorder.ts";
import { findFreePort } from "./free-port.ts";
import { assignNodeUrls } from "./node-urls.ts";
import { waitUntilTruthy } from "./until.ts";

/** On Node.js 20, a test runner's VM context may lack the symbol. Compilers then use this one. */
const ASYNC_DISPOSE: typeof Symbol.asyncDispose =
  Reflect.get(Symbol, "asyncDispose") ?? Symbol.for("Symbol.asyncDispose");

export async function startTestCluster(
  skeinPath: string,
  { managers = 1, workers = 3, evidenceDir }: TestClusterOptions,
): Promise<TestCluster> {
  const stateDir = mkdtempSync(join(tmpdir(), "skein-test-"));
  // Without `--`, Node.js would read an --env-file among the arguments itself.
  const skein = [process.execPath, "--", skeinPath];
  const command = new ClusterCommandRunner([...skein, "--state-dir", stateDir]);
  const evidence = new EvidenceRecorder(stateDir, evidenceDir && resolve(evidenceDir));
  const output = (...args: readonly string[]): Promise<string> => {
    evidence.noteCommand(args);
    return command.output(args);
  };
  const act = async (...args: readonly string[]): Promise<void> => {
    await output(...args);
  };
  let stopping: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopping ??= evidence.close().then(() => removeCluster(command, stateDir));
    return stopping;
  };
  try {
    await act("up", "--detach", "--no-dashboard", `--managers=${managers}`, `--workers=${workers}`);
  } catch (error) {
    await stop();
    throw error;
  }
  // A recorder in this process must still hear a node that is cut off.
  new LinkFiles(stateDir).writeTestPid(process.pid);
  const api = createTypedClient(await connectApi({ stateDir }, "connect"));
  return {
    ...api,
    host: `unix://${getClusterSocketPath(resolveSocketDirectory(stateDir))}`,
    // The overloads say that there is a URL whenever there is a port.
    run: ((program) =>
      evidence.saveOnFailure(
        `run-${program.name}`,
        runProgram(command, stateDir, program),
      )) as TestCluster["run"],
    leader: () => waitUntilTruthy(() => leaderName(api)),
    kill: (...nodes) => act("kill", ...nodes),
    start: (...nodes) => act("start", ...nodes),
    freeze: (...nodes) => act("pause", ...nodes),
    thaw: (...nodes) => act("resume", ...nodes),
    cut: (...nodes) => act("partition", ...nodes, "/", "rest"),
    cutLink: (service, peer, { reset = false } = {}) =>
      act("partition", service, "/", formatPeer(peer), ...(reset ? ["--reset"] : [])),
    slowLink: (service, peer, delayMs) =>
      act("slow", service, "/", formatPeer(peer), ...slowFlags({ linkMs: delayMs })),
    slow: (nodes, options) => act("slow", ...[nodes].flat(), ...slowFlags(options)),
    heal: () => act("heal"),
    chaos: (names, options) =>
      evidence.watchChaos([names].flat().join(" "), runChaos(command, stateDir, names, options)),
    until: (check, options) => evidence.saveOnFailure("until", waitUntilTruthy(check, options)),
    skein: output,
    saveEvidence: (name = "test") => evidence.save(name),
    stop,
    [ASYNC_DISPOSE]: stop,
  };
}

/** Kills the nodes first. They would give each task time to save data that is then deleted. */
async function removeCluster(command: ClusterCommandRunner, stateDir: string): Promise<void> {
  await killProcessTrees(listProcessTrees(command.listRunningPids()));
  const file = readClusterFile(stateDir);
  if (file.ok) await killProcessTrees(listProcessTrees(listLiveClusterPids(stateDir, file.value)));

  if (isClusterDirectory(stateDir)) await command.output(["down", "--purge"]);
  rmSync(stateDir, { recursive: true, force: true });
  await command.release();
}

function formatPeer(peer: LinkPeer): string {
  return typeof peer === "number" ? toPortPeer(peer) : peer;
}

function slowFlags({ diskMs, linkMs }: SlowOptions): readonly string[] {
  return [
    ...(diskMs === undefined ? [] : [`--disk=${diskMs}${diskMs === "hang" ? "" : "ms"}`]),
    ...(linkMs === undefined ? [] : [`--link=${linkMs}ms`]),
  ];
}

async function leaderName(api: SkeinClient): Promise<string | undefined> {
  const nodes = await api.nodes();
  return nodes.find((node) => node.ManagerStatus?.Leader)?.Description.Hostname;
}

async function runProgram(
  command: ClusterCommandRunner,
  stateDir: string,
  program: ProgramOptions,
): Promise<Partial<ProgramUrls>> {
  const { name, replicas, port, cwd, env = {}, flags = [] } = program;
  const args = ["run", "--quiet", `--name=${name}`, ...flags];
  if (replicas !== undefined) args.push(`--replicas=${replicas}`);
  if (cwd !== undefined) args.push(`--workdir=${resolve(cwd)}`);
  for (const [key, value] of Object.entries(env)) args.push(`--env=${key}=${value}`);
  const published = port === undefined ? undefined : await findFreePort();
  if (published !== undefined) args.push(`--publish=${published}:${port}`);
  const nodeUrls = published === undefined ? {} : await assignNodeUrls(stateDir, published);
  await command.output([...args, "--", ...program.command]);
  return published === undefined ? {} : { url: `http://127.0.0.1:${published}/`, nodeUrls };
}

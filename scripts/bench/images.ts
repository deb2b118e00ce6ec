/** Measures image builds against buildah, unpacking against tar, task starts and task memory. */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { findHostTool } from "@skein/worker/engine/tool";
import { unpackLayer } from "@skein/worker/images/unpack-layer";
import { BuildBench, checkBuildSupport } from "../../test/images/support/build-bench.ts";
import { findFreePort } from "../../test/support/free-port.ts";
import { type LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import { until } from "../../test/support/wait.ts";
import { report, reportTimes } from "./report.ts";
import { takeSamples, takeTurns, timeWork } from "./turns.ts";

const DOCKERFILE = `FROM scratch AS tools
COPY busybox /bin/
RUN ["/bin/busybox", "--install", "-s", "/bin"]
FROM tools AS pages
RUN mkdir /www && for n in index $(seq 200); do echo $n >/www/$n.html; done
FROM tools
COPY --from=pages /www /www
CMD ["httpd", "-f", "-h", "/www"]
`;
const REPLICAS = 20;
const CROWD = 50;
const PLAIN = "plain process";
const WAIT_MS = 300_000;

export async function benchImages(rounds: number): Promise<void> {
  const problem = checkBuildSupport();
  if (problem !== undefined) throw new Error(`Cannot measure images: install ${problem}`);
  const bench = new BuildBench();
  try {
    await bench.up(3);
    await building(bench, rounds);
    await unpacking(bench, rounds);
    await manyTasks(bench.cluster);
    await benchFirstTask(bench.cluster, rounds);
    await crowdedNode(bench.cluster);
  } finally {
    await bench.down();
  }
}

/** Times `work` in each round. `after` runs after each round and is not timed. */
function measure(rounds: number, work: () => unknown, after?: () => unknown) {
  return takeSamples(rounds, () => timeWork(work).finally(after));
}

async function building(bench: BuildBench, rounds: number): Promise<void> {
  const context = bench.context({ Dockerfile: DOCKERFILE });
  execFileSync("cp", [findHostTool("busybox"), context]);
  const storage = ["--root", bench.context({}), "--runroot", bench.context({})];
  const cases = { "skein build, no cache": ["--no-cache"], "skein build, unchanged": [] };
  for (const [name, flags] of Object.entries(cases)) {
    const skein = () => bench.build(context, "-t", "web", ...flags);
    const args = [...storage, "build", "--layers", "--isolation=chroot", ...flags, context];
    const buildah = () => execFileSync("buildah", args, { stdio: "pipe" });
    const builders = findHostTool("buildah") === "" ? [skein] : [skein, buildah];
    const [ours = [], times] = await takeTurns(rounds, builders, timeWork);
    reportTimes("images", name, ours, times && { name: "buildah", times });
  }
}

/** Compares unpacking a layer with plain tar. Only our time includes a flush to the disk. */
async function unpacking(bench: BuildBench, rounds: number): Promise<void> {
  const archive = join(bench.context({}), "layer.tgz");
  execFileSync("tar", ["-czf", archive, "-C", REPOSITORY, "packages"]);
  let into = bench.context({});
  const recreate = (): void => {
    rmSync(into, { recursive: true });
    into = bench.context({});
  };
  const unpackers = [
    () => unpackLayer(archive, into),
    () => execFileSync("tar", ["-xf", archive, "-C", into]),
  ];
  const [ours = [], times = []] = await takeTurns(rounds, unpackers, (unpack) =>
    timeWork(unpack).finally(recreate),
  );
  reportTimes("images", "unpack a layer that holds packages/", ours, { name: "tar", times });
}

async function create(
  cluster: LocalCluster,
  container: object,
  rest: object,
  Constraints: readonly string[] = [],
): Promise<void> {
  const ContainerSpec = { StopSignal: "SIGKILL", ...container };
  const body = {
    Name: "web",
    TaskTemplate: { ContainerSpec, Placement: { Constraints } },
    ...rest,
  };
  const { status, message } = await cluster.request("POST /services/create", { body });
  if (status !== 201) throw new Error(String(message));
}

async function remove(cluster: LocalCluster): Promise<void> {
  await cluster.request("DELETE /services/web");
  await until(WAIT_MS, "all are gone", async () => (await cluster.get("/tasks")).length === 0);
}

async function benchFirstTask(cluster: LocalCluster, rounds: number): Promise<void> {
  const port = await findFreePort();
  const EndpointSpec = { Ports: [{ TargetPort: 80, PublishedPort: port }] };
  const url = `http://${cluster.node("worker-1").address}:${port}/`;
  const serve = async (): Promise<void> => {
    await create(cluster, { Image: "web" }, { EndpointSpec });
    await until(WAIT_MS, "it answers", async () => (await (await fetch(url)).text()) === "index\n");
  };
  reportTimes(
    "images",
    "service created -> first answer, image present",
    await measure(rounds, serve, () => remove(cluster)),
  );
}

/** Starts idle tasks, and returns the milliseconds until all of them run. */
async function runIdle(
  cluster: LocalCluster,
  Image: string,
  Replicas: number,
  constraints: readonly string[] = [],
) {
  return measure(1, async () => {
    const container = { Image, Args: ["busybox", "sleep", "1000"] };
    await create(cluster, container, { Mode: { Replicated: { Replicas } } }, constraints);
    await until(WAIT_MS, "all run", async () => (await cluster.running("web")).length === Replicas);
  });
}

async function manyTasks(cluster: LocalCluster): Promise<void> {
  const ours = await runIdle(cluster, "web", REPLICAS);
  await remove(cluster);
  const peer = { name: PLAIN, times: await runIdle(cluster, "host", REPLICAS) };
  await remove(cluster);
  reportTimes("images", `${REPLICAS} replicas on 3 workers that lack the image`, ours, peer);
}

/** Measures the cost per task when many share a node, and thus share the image's layers. */
async function crowdedNode(cluster: LocalCluster): Promise<void> {
  const measure = async (image: string) => {
    await runIdle(cluster, image, CROWD, ["node.hostname==worker-1"]);
    const memory = cluster.taskPids().reduce((sum, pid) => sum + readKilobytes(pid), 0);
    const du = execFileSync("du", ["-sk", join(cluster.stateDir, "worker-1/tasks")]);
    await remove(cluster);
    return { "memory (PSS)": memory, disk: Number.parseInt(String(du), 10) };
  };
  const ours = await measure("web");
  const plain = await measure("host");
  for (const kind of ["memory (PSS)", "disk"] as const) {
    report({
      bench: "images",
      case: `${kind} of each of ${CROWD} idle tasks on a node`,
      unit: "kB",
      better: "lower",
      ours: Math.round(ours[kind] / CROWD),
      peer: { name: PLAIN, value: Math.round(plain[kind] / CROWD) },
    });
  }
}

/** The memory of a task's process. 0 for a helper that serves the whole node. */
function readKilobytes(pid: number): number {
  try {
    if (!readFileSync(`/proc/${pid}/environ`, "latin1").includes("SKEIN_TASK_ID=")) return 0;
    return Number(
      /^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"))?.[1] ?? 0,
    );
  } catch {
    // A short-lived helper process that has ended since.
    return 0;
  }
}

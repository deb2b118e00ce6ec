/** Crashes during an image's download and unpacking, and a container that ignores SIGTERM. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fieldAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { nodeId } from "@skein/common/ids";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { killProcess } from "@skein/common/system/process/kill";
import { skipSuite } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { listProcesses } from "../integration/support/engine-bench.ts";
import { makeImage } from "../support/image.ts";
import { serveRegistry } from "../support/image-registry.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { tinyImage, tinyLayer } from "./support/tiny-image.ts";

const WAIT_MS = 120_000;
const LAYERS = 100;
const FILES = 5000;
const hasCrun = findHostTool("crun") !== "";

describe(`an image of ${LAYERS} layers with faults`, function () {
  this.timeout(2 * WAIT_MS);
  if (!hasCrun) skipSuite(this, "it needs crun");
  let cluster: LocalCluster;
  let registry: Awaited<ReturnType<typeof serveRegistry>>;
  let image: string;

  before(async () => {
    cluster = new LocalCluster("trouble");
    await cluster.up(1, 1);
    const names = Array.from({ length: FILES }, (_, file) => ({ name: `many/${file}` }));
    const layers = [await tinyLayer(...names), ...makeImage(join(cluster.stateDir, "made")).layers];
    while (layers.length < LAYERS) {
      layers.push(await tinyLayer({ name: "top", data: `${layers.length + 1}\n` }));
    }
    registry = await serveRegistry(tinyImage(layers));
    image = `${registry.address}/team/tools:v1`;
  });
  after(async () => {
    registry?.close();
    await cluster.down();
  });

  async function killAndStart(node: string, part: "manager" | "worker"): Promise<void> {
    const pid = must(cluster.node(node).pids[part], `the ${part}`);
    killProcess(pid, "SIGKILL");
    await cluster.seesEnd(pid);
    await cluster.skein("start", node);
  }
  const unfinished = (directory: string) =>
    readdirSync(directory).filter((name) => name.includes("incoming-"));

  it("leaves no partial image when its manager is killed during the download", async () => {
    const blobs = join(cluster.stateDir, "manager-1/manager/bundles");
    registry.misbehave((_request, response, bytes) => {
      const isLarge = bytes.length > 100_000;
      if (isLarge) response.write(bytes.subarray(0, 1000));
      return isLarge;
    });
    const pulling = cluster.attempt("image", "pull", image);
    await until(WAIT_MS, "the download has begun", () => unfinished(blobs).length > 0);
    await killAndStart("manager-1", "manager");
    expect((await pulling).code).not.to.equal(0);
    const listed = await until(WAIT_MS, "it lists images", () => cluster.get("/images/json"));
    expect(JSON.stringify(listed)).not.to.include("team/tools");
    expect(unfinished(blobs)).to.deep.equal([]);
    registry.misbehave(() => false);
    await cluster.skein("image", "pull", image);
  });

  it("runs with all its files after its agent is killed during unpacking", async () => {
    const { id, name } = cluster.node("worker-1");
    const layers = join(resolveBundleDirectory(join(cluster.stateDir, name), nodeId(id)), "layers");
    const options = [
      "--detach",
      "--name=deaf",
      "--stop-grace-period=300ms",
      "--constraint=node.role==worker",
    ];
    const script = "trap '' TERM; echo ready; sleep 600";
    await Promise.all([
      cluster.skein("service", "create", ...options, image, "sh", "-c", script),
      until(WAIT_MS, "a layer unpacks", () => unfinished(layers).length > 0).then(() =>
        killAndStart(name, "worker"),
      ),
    ]);
    await until(WAIT_MS, "it has started", async () => (await cluster.running("deaf"))[0]);
    const poll = ["exec", "deaf.1", "sh", "-c", "set /many/*; echo $#; cat /top"];
    const seen = await until(WAIT_MS, "the task runs", () => cluster.skein(...poll));
    expect(seen).to.equal(`${FILES}\n${LAYERS}\n`);
  });

  it("is killed after the grace period when it ignores SIGTERM", async () => {
    const logs = () => cluster.skein("service", "logs", "deaf");
    await until(WAIT_MS, "it is ready", async () => (await logs()).includes("ready"));
    const id = textAt((await cluster.running("deaf"))[0], "ID");
    expect(listProcesses(id)).not.to.deep.equal([]);
    await cluster.skein("service", "update", "--detach", "--args=sleep 600", "deaf");
    await until(WAIT_MS, "it ends with 137", async () => {
      const { body } = await cluster.request(`GET /tasks/${id}`);
      return fieldAt(body, "Status", "ContainerStatus", "ExitCode") === 137;
    });
    await until(WAIT_MS, "no process is left", () => listProcesses(id).length === 0);
  });
});

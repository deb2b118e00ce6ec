/** A node's containers, their API and its `VolumeWriters`, in this process. Programs really run. */
import { mkdtempSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { textAt } from "@skein/cli/api/json-path";
import { nodeId } from "@skein/common/ids";
import { noMetrics } from "@skein/common/io/metrics";
import { formatStandaloneOwnerId } from "@skein/common/system/fs/secret-directories";
import { serveHttpStreams } from "@skein/common/system/http/http-server";
import { removeEmptyCgroups } from "@skein/common/system/process/cgroups";
import { systemClock } from "@skein/common/system/system-clock";
import { createJsonLog } from "@skein/common/system/telemetry/json-log";
import { ContainerApi } from "@skein/worker/api/container-api";
import { ImageBuilder } from "@skein/worker/builder/builder";
import { TaskNamespaces } from "@skein/worker/engine/mounts/namespaces";
import { VolumeStore } from "@skein/worker/engine/volumes/store";
import { openNodeImageService } from "@skein/worker/images/open-images";
import { createStandaloneRuntime } from "@skein/worker/node/open-standalone";
import type { StandaloneRuntime } from "@skein/worker/standalone/runtime";
import { NodeVolumeWriters } from "@skein/worker/volume-jobs/writers/writers";
import { expect } from "chai";
import { type ApiRequestOptions, requestApi } from "../../support/api-client.ts";
import { removeScratch } from "../../support/remove-scratch.ts";

const SPAWNER = new URL("../../../packages/worker/dist/spawner.mjs", import.meta.url);

export class WriterNode {
  readonly directory = mkdtempSync(join(tmpdir(), "skein-writers-"));
  readonly root = join(this.directory, "volumes");
  volumes!: VolumeStore;
  standalone!: StandaloneRuntime;
  writers!: NodeVolumeWriters;
  readonly id = nodeId(basename(this.directory));
  #server: Server | undefined;

  /** Adopts what an earlier `open` has started. */
  async open(): Promise<void> {
    const { directory: stateDir } = this;
    const [clock, log] = [
      systemClock(),
      createJsonLog({ node: "node", role: "worker", level: "error" }),
    ];
    const volumes = new VolumeStore(this.root, Date.now);
    const images = openNodeImageService({ stateDir, cacheDirectory: stateDir, clock, log });
    const config = { nodeId: this.id, name: "node", clusterId: "cluster" };
    const node = { config, images, metrics: noMetrics };
    const base = {
      ...{ clock, log, volumes, spawner: SPAWNER },
      namespaces: new TaskNamespaces(),
      hidden: () => [],
      resolveMounts: async <Spec>(spec: Spec) => ({ spec, warnings: [] }),
      startsMax: () => 4,
    };
    const defaults = { env: { PATH: "/usr/bin:/bin" }, directory: "/" };
    const standalone = createStandaloneRuntime({ ...node, stateDir, base }, defaults);
    await standalone.open();
    const { engine, cgroups } = standalone;
    const none = { cancel: () => undefined, close: () => undefined };
    const worker = {
      ...{ tasks: () => [], task: () => undefined },
      ...{ watchTasks: () => none, readLogs: () => none },
    };
    const api = new ContainerApi({
      ...{ ...node, log, volumes, worker, engine, standalone, defaults },
      builder: new ImageBuilder({ images, stateDir, entry: SPAWNER.href, log }),
      gossip: () => ({}),
      recorded: async () => ({ wall: 0, segments: [] }),
      audit: async () => [],
      metricsText: async () => "",
      bug: (error) => console.log(error),
    });
    const streams = serveHttpStreams(api.router);
    this.#server = createServer((socket) => streams.accept(socket)).listen(this.socket);
    this.#server.once("close", () => streams.close());
    const tasks = { worker, cgroups, engine: { listTrees: () => [] } };
    const writers = new NodeVolumeWriters({ ...tasks, volumes, clock, standalone });
    Object.assign(this, { volumes, standalone, writers });
  }

  get socket(): string {
    return join(this.directory, "api.sock");
  }

  request(what: string, options: ApiRequestOptions = {}) {
    return requestApi(this.socket, what, options);
  }

  async ok(what: string, body?: object): Promise<unknown> {
    const response = await this.request(what, body && { body });
    expect(response.status, `${what}: ${String(response.message)}`).to.be.below(300);
    return response.body;
  }

  /** Creates a container that has the volume `data` as its directory. */
  async create(name: string, Cmd: readonly string[], extra: object = {}, mount: object = {}) {
    const Mounts = [{ Type: "volume", Source: "data", Target: "/mnt", ...mount }];
    const HostConfig = { NetworkMode: "host", Mounts };
    const body = { Image: "host", Cmd, WorkingDir: "/mnt", HostConfig, ...extra };
    const created = await this.request("POST /containers/create", { body, query: { name } });
    expect(created.status, String(created.message)).to.equal(201);
  }

  async exec(name: string, Cmd: readonly string[]): Promise<void> {
    const id = textAt(await this.ok(`POST /containers/${name}/exec`, { Cmd }), "Id");
    await this.ok(`POST /exec/${id}/start`, { Detach: true });
  }

  async close(): Promise<void> {
    this.#server?.close();
    await this.standalone.close();
  }

  async remove(): Promise<void> {
    this.volumes.access.pause?.interrupt("the test has ended");
    const ids = this.standalone.listTrees().map(({ taskId }) => taskId);
    await Promise.all(ids.map((id) => this.standalone.engine.signal(id, "SIGKILL")));
    await this.standalone.stopAll();
    await this.close();
    removeEmptyCgroups([`skein-${formatStandaloneOwnerId(this.id)}`]);
    removeScratch(this.directory);
  }
}

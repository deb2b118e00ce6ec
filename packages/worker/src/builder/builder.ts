/** Answers `POST /build` and `POST /build/prune` on a node (docs/internals/images.md). */

import { once } from "node:events";
import { existsSync, promises as fs } from "node:fs";
import type { IncomingMessage } from "node:http";
import { basename, join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type EvictionKind } from "@skein/common/disk-policy";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { BUILD_CACHE_BYTES_MAX } from "@skein/common/dockerfile/limits";
import { errorMessage } from "@skein/common/error-message";
import { getImagePlatform } from "@skein/common/image/config";
import type { Log } from "@skein/common/io/log";
import { type EvictionSource, makeRoom, requireRoom } from "@skein/common/system/fs/disk-space";
import { onceClosed } from "@skein/common/system/http/disconnect";
import type { Reply } from "@skein/common/system/http/reply";
import { errorReply, json, SENT_REPLY, writeProgress } from "@skein/common/system/http/reply";
import { hijackConnection, type RouteRequest } from "@skein/common/system/http/router";
import { probeNamespaces, probeOverlay } from "@skein/common/system/preflight/probes";
import { canMapMultipleUids } from "@skein/common/system/process/id-map";
import type { NodeImage, NodeImageService } from "../images/node-images.ts";
import type { BuildNetworkOpener } from "./build-network.ts";
import { BuildQueue } from "./build-queue.ts";
import { type BuildRequest, parseBuildPruneRequest, parseBuildRequest } from "./build-request.ts";
import { type BuilderClient, runBuilderProcess } from "./builder-process.ts";
import { type BuildCacheRecord, type DirectoryMeasurer, listBuildCache } from "./cache-usage.ts";
import { evictBuildCache } from "./evict-cache.ts";
import type {
  BuildCachePruneReport,
  BuiltImage,
  ContainerLayerJob,
  ContainerLayerResult,
} from "./protocol.ts";

export interface ImageBuilderDeps {
  readonly images: NodeImageService;
  readonly stateDir: string;
  /** The URL of the worker's program. The builder's program is in the same directory. */
  readonly entry: string;
  readonly log: Log;
  /** Resolves when the cache that an old release has left is safe to use. */
  readonly awaitRepairs?: () => Promise<void>;
}

/** A build request in progress. */
interface Build extends BuildRequest {
  readonly request: IncomingMessage;
  readonly stop: AbortController;
  /** The digests of its base images. */
  readonly bases: string[];
  readonly report: (message: object) => Promise<void>;
}

export interface ContainerLayerClient<T> {
  readonly signal: AbortSignal;
  /** Receives an export. It is not ended. */
  readonly output?: Writable;
  /** Runs before the files are read. The function that it returns runs afterwards. */
  readonly pause?: () => Promise<(() => Promise<unknown>) | undefined>;
  /** The cache is not pruned until this is done. */
  readonly use: (result: ContainerLayerResult) => Promise<T>;
}

const DISK_CHECK_MS = 100;
/** The cache entries of this last period are evicted later than older ones. */
const RECENT_CACHE_MS = 3_600_000;
/** A file's time may be behind the clock by this much. */
const FILE_TIME_MARGIN_MS = 1000;
/** Builds often come in a row; the cache is trimmed after the last. */
const TRIM_AFTER_MS = 3000;
/**
 * Global: a node makes a new `ImageBuilder` when it joins or leaves, and old builds may still run.
 */
const QUEUE = new BuildQueue();
/** For each running job, the wall time since which it may have touched cache entries. */
const JOB_STARTS = new Set<() => number>();

/**
 * Answers `POST /session`. Clients open one before a BuildKit build, and serve files and logins on
 * it. The builder requests nothing, so the connection only stays open until the client ends it.
 */
export function acceptBuildSession(request: RouteRequest): Reply {
  if (request.upgrade === undefined)
    return errorReply(
      400,
      "bad-request",
      "Cannot open a build session: the request must upgrade its connection",
    );
  const connection = hijackConnection(request, "application/vnd.docker.raw-stream");
  connection.once("end", () => connection.end()).resume();
  return SENT_REPLY;
}

export class ImageBuilder {
  readonly #deps: ImageBuilderDeps;
  readonly #directory: string;
  readonly #program: URL;
  readonly #builds = new Set<Build>();
  #trimming: NodeJS.Timeout | undefined;

  constructor(deps: ImageBuilderDeps) {
    this.#deps = deps;
    this.#directory = join(deps.stateDir, "build");
    this.#program = new URL("./builder.mjs", deps.entry);
    deps.images.hold(() => [...this.#builds].flatMap(({ bases }) => bases));
    // A leftover `work` directory means that the previous worker exited during a build.
    if (existsSync(join(this.#directory, "work"))) this.#trimSoon();
  }

  async build(
    { incoming: request, response }: RouteRequest,
    openNetwork: BuildNetworkOpener,
  ): Promise<Reply> {
    const stop = new AbortController();
    onceClosed(response, () => stop.abort(new BuildError("the client left")));
    const send = async (message: object): Promise<void> => {
      if (writeProgress(response, message)) return;
      await once(response, "drain", { signal: stop.signal }).catch(() => undefined);
    };
    try {
      const parsed = parseBuildRequest(request);
      const report = parsed.isQuiet ? async () => undefined : send;
      const build = { ...parsed, request, stop, report, bases: [] };
      const { id, pinned } = await this.#runJob(stop, () => this.#run(build, openNetwork));
      await send({
        id: parsed.isBuildKit ? "moby.image.id" : undefined,
        aux: { ID: id, Pinned: pinned },
      });
      await send({
        stream: parsed.isQuiet ? `${id}\n` : `Successfully built ${id.slice(7, 19)}\n`,
      });
      for (const name of parsed.options.names)
        await report({ stream: `Successfully tagged ${name}\n` });
    } catch (error) {
      const message = `Cannot build the image: ${await this.#explain(errorMessage(error))}`;
      const code = error instanceof BuildError ? error.exitCode : 1;
      // A client that is still sending would see a broken pipe instead of the reason.
      await finished(request.unpipe().resume(), { signal: stop.signal }).catch(() => undefined);
      if (!response.headersSent && code === 1) return errorReply(400, "build-failed", message);
      await send({ errorDetail: { code, message }, error: message });
    }
    response.end();
    return SENT_REPLY;
  }

  /** `unshare` and `mount` do not say why the machine refused them. */
  async #explain(error: string): Promise<string> {
    if (!/\b(unshare|mount): /.test(error)) return error;
    const fault = probeNamespaces() ?? (await probeOverlay(this.#deps.stateDir));
    return fault === undefined ? error : `${fault.problem}\n${fault.remedy}`;
  }

  /** Reads a container's files. It shares the queue and the disk check with builds. */
  readContainer<T>(wanted: ContainerLayerJob, client: ContainerLayerClient<T>): Promise<T> {
    const stop = new AbortController();
    const signal = AbortSignal.any([client.signal, stop.signal]);
    const read = async (archive: Readable): Promise<void> => {
      for await (const chunk of archive) {
        if (client.output?.write(chunk) !== false) continue;
        await once(client.output, "drain", { signal }).catch(() => undefined);
      }
    };
    return this.#runJob(stop, async () => {
      const job = { kind: "container", directory: this.#directory, ...wanted } as const;
      const resume = await client.pause?.();
      const work = runBuilderProcess<ContainerLayerResult>(this.#program, job, {
        signal,
        read,
        isUrgent: resume !== undefined,
      });
      return client.use(await work.finally(resume));
    });
  }

  /** Answers with the stamps of the files that are kept of a context (context-files.ts). */
  async listStamps({ subject }: RouteRequest): Promise<Reply> {
    const store = join(this.#directory, "mounts", basename(subject), "files");
    const names = await fs.readdir(store).catch(() => []);
    return json(names.map((name) => name.split(".")[0]));
  }

  usage(measure: DirectoryMeasurer): Promise<readonly BuildCacheRecord[]> {
    return listBuildCache(this.#directory, measure);
  }

  async prune({ incoming }: RouteRequest): Promise<Reply> {
    try {
      return json(await this.#prune(parseBuildPruneRequest(incoming.resume())));
    } catch (error) {
      return errorReply(400, "bad-request", `Cannot prune the build cache: ${errorMessage(error)}`);
    }
  }

  listEvictionSources(): readonly EvictionSource[] {
    const directory = this.#directory;
    const create = (kind: EvictionKind, keepMs: number): EvictionSource => ({
      kind,
      directory,
      // A stopped build's files stay until the cache is trimmed.
      isBusy: () => !QUEUE.isIdle || this.#trimming !== undefined,
      evict: async (eviction) => {
        const keepSince = () => Math.min(Date.now() - keepMs, ...[...JOB_STARTS].map((at) => at()));
        const entries = await evictBuildCache(directory, keepSince, eviction);
        if (entries > 0) this.#deps.log.write("info", "build cache evicted", { entries });
      },
    });
    return [create("old-build-cache", RECENT_CACHE_MS), create("recent-build-cache", -Infinity)];
  }

  async #prune(retention: { readonly keepBytes: number }): Promise<BuildCachePruneReport> {
    if (!existsSync(this.#directory)) return { CachesDeleted: [], SpaceReclaimed: 0 };
    const job = { kind: "prune", directory: this.#directory, ...retention } as const;
    return QUEUE.run("alone", () => runBuilderProcess(this.#program, job));
  }

  #trimSoon(): void {
    clearTimeout(this.#trimming);
    this.#trimming = setTimeout(() => {
      this.#trimming = undefined;
      if (!QUEUE.isIdle) return;
      this.#prune({ keepBytes: BUILD_CACHE_BYTES_MAX }).catch(({ message }: Error) =>
        this.#deps.log.write("warn", "build-cache-not-trimmed", { reason: message }),
      );
    }, TRIM_AFTER_MS).unref();
  }

  async #run(build: Build, openNetwork: BuildNetworkOpener): Promise<NodeImage> {
    const { options } = build;
    // Its client may have left while it was queued, as when the node enters a cluster.
    build.stop.signal.throwIfAborted();
    const network = await openNetwork(options);
    const { namespaces } = network;
    this.#builds.add(build);
    try {
      const job = {
        kind: "build",
        directory: this.#directory,
        options,
        hasManyIds: canMapMultipleUids(namespaces?.user),
        network: network.state,
      } as const;
      const client = { ...this.#createClient(build), namespaces };
      const built = await runBuilderProcess<BuiltImage>(this.#program, job, client);
      for (const name of build.ignored)
        await build.report({ stream: `[Warning] ${name} has no effect on a build\n` });
      return await this.#deps.images.put({
        ...built,
        config: Buffer.from(built.config),
        names: options.names,
        isTransient: build.isTransient,
      });
    } finally {
      this.#builds.delete(build);
      // The client need not wait for this.
      network
        .close?.()
        .catch(({ message }: Error) =>
          this.#deps.log.write("warn", "cannot remove a build's network", { reason: message }),
        );
    }
  }

  /** Runs `work` in its turn, and aborts `stop` if it reaches the disk's reserve. */
  #runJob<T>(stop: AbortController, work: () => Promise<T>): Promise<T> {
    return QUEUE.run("shared", async () => {
      const start = markStart();
      try {
        await this.#deps.awaitRepairs?.();
        await this.#checkDisk(stop);
        JOB_STARTS.add(start);
        void this.#watchDisk(stop, () => JOB_STARTS.has(start));
        return await work();
      } finally {
        JOB_STARTS.delete(start);
        this.#trimSoon();
      }
    });
  }

  async #watchDisk(stop: AbortController, isRunning: () => boolean): Promise<void> {
    while (isRunning() && !stop.signal.aborted) {
      void makeRoom();
      await this.#checkDisk(stop);
      await sleep(DISK_CHECK_MS);
    }
  }

  async #checkDisk(stop: AbortController): Promise<void> {
    await requireRoom(this.#deps.stateDir).catch((error: unknown) =>
      stop.abort(new BuildError(`${errorMessage(error)}\nskein system df shows what takes it.`)),
    );
  }

  #createClient({ request, stop, report, pulls, authFor, bases }: Build): BuilderClient {
    const { images } = this.#deps;
    return {
      context: request,
      signal: stop.signal,
      read: async (output) => {
        for await (const stream of output.setEncoding("utf8")) await report({ stream });
      },
      unpack: (digest) => images.unpack(digest),
      base: async (name, platform) => {
        const matches = ({ config }: NodeImage) =>
          `${platform}/`.startsWith(`${getImagePlatform(config)}/`);
        const known = pulls ? undefined : await images.find(name);
        const image =
          known && matches(known)
            ? known
            : await images.pull(name, { auth: authFor(name), platform, report });
        if (!matches(image))
          throw new BuildError(`${name} is for ${getImagePlatform(image.config)}, not ${platform}`);
        const { id, digest, layers } = image;
        bases.push(digest);
        return { id, digest, layers, config: image.configBytes.toString() };
      },
    };
  }
}

/** Returns the reader of the present wall time. It follows a clock that is set back later. */
function markStart(): () => number {
  const [wall, now] = [Date.now(), performance.now()];
  return () => Math.min(wall, Date.now() - (performance.now() - now)) - FILE_TIME_MARGIN_MS;
}

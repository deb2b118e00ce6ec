/** Composes a node's images: its own store, its manager's, and the unpacked layers. */

import { existsSync, statSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { NodeConfig } from "@skein/common/model/node-config";
import { type ArchiveFetchDeps, fetchArchive } from "@skein/common/system/bundle/archive-link";
import { readBlocks } from "@skein/common/system/fs/blocks";
import type { Eviction } from "@skein/common/system/fs/disk-space";
import { freesSpaceLate } from "@skein/common/system/fs/file-system";
import { requestEviction } from "@skein/common/system/http/eviction-request";
import { BoundedCache } from "@skein/common/system/image/bounded-cache";
import { computeBlobDigest, decodeImageConfig } from "@skein/common/system/image/documents";
import { serveImageRoute } from "@skein/common/system/image/image-api";
import { ImageError } from "@skein/common/system/image/image-error";
import { getImageDiskUsage, resolveImage } from "@skein/common/system/image/image-reads";
import { parsePlatformParameter } from "@skein/common/system/image/image-request";
import type { ImageStore, ProgressReporter } from "@skein/common/system/image/image-store";
import { selectImageVariant } from "@skein/common/system/image/image-store";
import { findLayerPeer } from "@skein/common/system/image/layer-source";
import { loadImages } from "@skein/common/system/image/load";
import { requestLocalManager } from "@skein/common/system/image/manager-request";
import { pullImage, requireImageReference } from "@skein/common/system/image/pull-push";
import { parseRegistryAuth } from "@skein/common/system/image/registry-login";
import { jsonTarFile, saveImages, streamTarFiles } from "@skein/common/system/image/save";
import { ImageLayerCache, readCachedImageConfigBytes } from "./image-layers.ts";
import { LocalImageStore } from "./local-image-store.ts";
import type { ImagePullOptions, NewImage, NodeImage, NodeImageService } from "./node-images.ts";

/** How often a node looks for unused layers. */
const LAYER_SWEEP_MS = 60_000;

export interface NodeImageServiceOptions {
  readonly stateDir: string;
  /** The node's bundle directory. */
  readonly cacheDirectory: string;
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  /** Resolves when the layers that an old release has left are safe to use. */
  readonly awaitRepairs?: () => Promise<void>;
  /** Absent outside a cluster. `managerSocket` returns undefined unless this node is a manager. */
  readonly cluster?: ArchiveFetchDeps & { readonly managerSocket: () => string | undefined };
}

// Images are reopened at every join or leave, but each directory must keep a single owner.
const STORES = new Map<string, Promise<LocalImageStore>>();
const LAYERS = new Map<string, ImageLayerCache>();
/** Enough for the images that a node builds regularly. A forgotten layer is only sent again. */
const SENT_LAYERS_MAX = 1000;
/** The layer files that `put` has lately sent to a store. */
const SENT_LAYERS = new BoundedCache<true>(SENT_LAYERS_MAX);

export function openNodeImageService(options: NodeImageServiceOptions): NodeImageService {
  const { stateDir, cluster, log } = options;
  const layers = openLayers(options);
  const client = async (isTransient?: boolean): Promise<ImageClient> => {
    const socket = cluster?.managerSocket();
    return socket === undefined
      ? createLocalImageClient(await openStore(stateDir))
      : createManagerImageClient(socket, isTransient);
  };
  async function* fetch(digest: string, viaPeer = false): AsyncGenerator<Uint8Array> {
    const own = await openStore(stateDir);
    if (own.files.sizes.has(digest)) return yield* own.blob(digest);
    if (cluster === undefined) {
      throw new Error("the image is no longer on this node; pull, load or build it again");
    }
    const peer = viaPeer ? await findLayerPeer(cluster, digest) : undefined;
    if (peer !== undefined)
      log.write("info", "fetching a layer from another node", { digest, peer: peer.expect });
    yield* fetchArchive(cluster, digest, { peer });
  }
  return {
    find: async (name) => find(await client(), name),
    pull: async (name, pullOptions = {}) => {
      await (await client()).pull(name, pullOptions);
      return resolve(await client(), name);
    },
    put: async (image) => put(await client(image.isTransient), image),
    usage: async () => (await client()).usage(),
    unpack: async (digest, fetching, priority) => {
      await options.awaitRepairs?.();
      return layers.open(digest, fetch, fetching, priority);
    },
    readConfig: (digest) => readCachedImageConfigBytes(options.cacheDirectory, digest),
    count: () => countLocalImages(stateDir),
    hold: (digests) => layers.hold(digests),
    listEvictionSources: (kept) => [
      {
        kind: "unpacked",
        directory: options.cacheDirectory,
        evict: (eviction) => layers.evict(eviction, kept),
      },
      {
        kind: "images",
        directory: stateDir,
        evict: (eviction) => evictStoredImages(eviction, stateDir, cluster?.managerSocket()),
      },
    ],
    sendLayer: layers.blobs.accept,
    serve: async (request) => serveImageRoute(await openStore(stateDir), request),
  };
}

/** Stored images that share a configuration count as one, as in `docker images`. */
export async function countLocalImages(stateDir: string): Promise<number> {
  if (!existsSync(join(stateDir, "images"))) return 0;
  const { images } = await (await openStore(stateDir)).read();
  return new Set(images.map((image) => selectImageVariant(image).config)).size;
}

/** A node that founds a cluster gives it the images and registry settings that it had before. */
export async function copyLocalImagesToCluster(
  stateDir: string,
  { apiSocket: socket, bootstrap }: NodeConfig,
  log: Log,
): Promise<void> {
  if (bootstrap === undefined || !existsSync(join(stateDir, "images"))) return;
  try {
    const own = await openStore(stateDir);
    const { images, registries } = await own.read();
    if (Object.values(registries).flat().length > 0) {
      (
        await requestLocalManager(socket, "/skein/v1/registries", [JSON.stringify(registries)])
      ).resume();
    }
    for (const image of images.filter(({ names }) => names.length > 0)) {
      await createManagerImageClient(socket).load(await saveImages(own, [image.id]));
      // An archive does not say where an image was pulled from.
      (
        await requestLocalManager(socket, "/skein/v1/images", [
          JSON.stringify({ action: "put", image }),
        ])
      ).resume();
    }
  } catch (error) {
    log.write("warn", "the new cluster did not get all images of this node", {
      error: String(error),
    });
  }
}

function openStore(stateDir: string): Promise<LocalImageStore> {
  const usersOf = (id: string) =>
    [...LAYERS.values()].some((layers) => layers.held().includes(id)) ? ["a container"] : [];
  const directory = join(stateDir, "images");
  const store = STORES.get(stateDir) ?? LocalImageStore.open(directory, usersOf);
  STORES.set(stateDir, store);
  store.catch(() => STORES.delete(stateDir));
  return store;
}

function openLayers({
  stateDir,
  cacheDirectory,
  clock,
  log,
}: NodeImageServiceOptions): ImageLayerCache {
  const known = LAYERS.get(cacheDirectory);
  if (known !== undefined) return known;
  const stores = [join(stateDir, "manager", "bundles"), join(stateDir, "images", "blobs")];
  const layers = new ImageLayerCache(cacheDirectory, clock, stores);
  LAYERS.set(cacheDirectory, layers);
  const sweep = () =>
    Promise.all([layers.sweep(), STORES.get(stateDir)?.then((store) => store.sweep())]).catch(
      (error: unknown) =>
        log.write("warn", "unused layers were not deleted", { error: String(error) }),
    );
  setInterval(sweep, LAYER_SWEEP_MS).unref();
  return layers;
}

async function resolve(client: ImageClient, name: string): Promise<NodeImage> {
  const { Digest: digest, Pinned: pinned, Layers: layers, Config } = await client.resolve(name);
  const configBytes = Buffer.from(Config, "base64");
  const config = decodeImageConfig(configBytes);
  return { id: computeBlobDigest(configBytes), digest, pinned, config, configBytes, layers };
}

async function find(client: ImageClient, name: string): Promise<NodeImage | undefined> {
  try {
    return name === "" ? undefined : await resolve(client, name);
  } catch (error) {
    if (ImageError.from(error).status === 404) return undefined;
    throw error;
  }
}

/** Loads the image as a `docker save` archive, without the layers that the store already has. */
async function put(client: ImageClient, { config, layers, names }: NewImage): Promise<NodeImage> {
  const files = layers.flatMap((layer, at) =>
    "file" in layer
      ? {
          path: layer.file,
          name: String(at),
          size: statSync(layer.file).size,
          content: () => readBlocks(layer.file),
        }
      : [],
  );
  const manifest = { Config: "config", RepoTags: names, Layers: layers.map((_, at) => String(at)) };
  const load = (sent: typeof files) =>
    client.load(
      streamTarFiles([
        jsonTarFile("manifest.json", [manifest]),
        { name: "config", size: config.length, content: () => [config] },
        ...sent,
      ]),
    );
  const unsent = files.filter(({ path }) => !SENT_LAYERS.get(path));
  await load(unsent).catch((error: unknown) => {
    // The store may have deleted a layer since, or be another store.
    if (unsent.length < files.length) return load(files);
    throw error;
  });
  for (const { path } of files) SENT_LAYERS.set(path, true);
  return resolve(client, names[0] ?? computeBlobDigest(config));
}

/** A worker's source of images: its own store, or its node's manager. */
interface ImageClient {
  resolve(name: string): ReturnType<typeof resolveImage>;
  usage(): Promise<object>;
  pull(name: string, options: ImagePullOptions): Promise<void>;
  load(archive: AsyncIterable<Uint8Array>): Promise<void>;
}

const silent: ProgressReporter = () => undefined;

function createLocalImageClient(store: ImageStore): ImageClient {
  return {
    resolve: (name) => resolveImage(store, name),
    usage: () => getImageDiskUsage(store),
    pull: (name, { auth, platform, report = silent }) =>
      pullImage(store, requireImageReference(name), {
        login: parseRegistryAuth(auth),
        platform: parsePlatformParameter(platform),
        report,
      }),
    load: (archive) => loadImages(store, archive, silent),
  };
}

/** The manager is this node's other process, so its responses are trusted. */
function createManagerImageClient(socket: string, isTransient = false): ImageClient {
  const loadPath = `/images/load${isTransient ? "?transient=1" : ""}`;
  const get = async (path: string) => Object(await json(await requestLocalManager(socket, path)));
  return {
    resolve: (name) => get(`/skein/v1/images/${name.split("/").map(encodeURIComponent).join("/")}`),
    usage: () => get("/skein/v1/images"),
    pull: async (fromImage, { auth = "", platform = "", report = silent }) => {
      const path = `/images/create?${new URLSearchParams({ fromImage, platform })}`;
      await readProgress(
        await requestLocalManager(socket, path, [], { "X-Registry-Auth": auth }),
        report,
      );
    },
    load: async (archive) =>
      readProgress(await requestLocalManager(socket, loadPath, archive, {}), silent),
  };
}

async function readProgress(response: IncomingMessage, report: ProgressReporter): Promise<void> {
  for await (const line of createInterface({ input: response })) {
    const message: { readonly error?: string } = JSON.parse(line);
    if (message.error !== undefined) throw new Error(message.error);
    report(message);
  }
}

async function evictStoredImages(
  eviction: Eviction,
  stateDir: string,
  managerSocket: string | undefined,
): Promise<void> {
  const store = await STORES.get(stateDir);
  if (store !== undefined) {
    const before = store.files.removedBytes;
    await store.sweep();
    eviction.count(store.files.removedBytes - before);
  }

  const need = eviction.findNeed();
  if (managerSocket === undefined || need === undefined) return;
  const bytes = freesSpaceLate(stateDir) && need.files === 0 ? need.bytes : undefined;
  eviction.count(await requestEviction(managerSocket, "images", eviction.request, bytes));
}

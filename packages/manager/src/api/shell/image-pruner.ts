/** Prunes unused images automatically, and finds the tasks and containers that use an image. */
import { errorMessage } from "@skein/common/error-message";
import { formatImageTitle } from "@skein/common/image/catalog";
import { parsePinnedImage } from "@skein/common/image/reference";
import { parseImagePruneDelay } from "@skein/common/model/image-prune";
import { isTerminal } from "@skein/common/model/task-state";
import { decodeWith } from "@skein/common/schema";
import type { ImageStore } from "@skein/common/system/image/image-store";
import * as v from "valibot";
import { STANDALONE_QUERY_TIMEOUT_MS, STANDALONE_RESPONSE_BYTES_MAX } from "../../limits.ts";
import { buildImageCatalog } from "../../store/image-uses.ts";
import {
  findUnusedImages,
  type RunningImage,
  type UnusedSince,
  withImageUsers,
} from "../unused-images.ts";
import type { ApiBackend } from "./backend.ts";
import { requestNode } from "./workers/request.ts";

/** How often a manager reads the setting. */
const PRUNE_POLL_MS = 10_000;
/** Checks of the images within one delay: every two hours by default. */
const CHECKS_PER_DELAY = 12;

/** Only the leader removes images. The others also measure the delay, so that they can go on. */
export class ImagePruner {
  readonly #backend: ApiBackend;
  readonly #images: ImageStore;
  readonly #timer = setInterval(() => void this.#poll(), PRUNE_POLL_MS).unref();
  #since: UnusedSince = new Map();
  #checkedAt = Number.NEGATIVE_INFINITY;
  #isBusy = false;

  constructor(backend: ApiBackend, images: ImageStore) {
    this.#backend = backend;
    this.#images = images;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #poll(): Promise<void> {
    const { view, log } = this.#backend;
    const delay = parseImagePruneDelay(view.cluster?.labels?.["skein.images.prune-after"]);
    if (!delay.ok || delay.value === undefined) {
      this.#since = new Map();
      return;
    }
    const now = performance.now();
    if (this.#isBusy || now - this.#checkedAt < delay.value / CHECKS_PER_DELAY) return;
    this.#checkedAt = now;
    this.#isBusy = true;
    await this.#prune({ now, delayMs: delay.value }).catch((error: unknown) =>
      log.write("warn", "unused images were not pruned", { reason: errorMessage(error) }),
    );
    this.#isBusy = false;
  }

  async #prune(time: { readonly now: number; readonly delayMs: number }): Promise<void> {
    const { view, log } = this.#backend;
    const isAnyUnused = findUnusedImages(buildImageCatalog(view), new Map(), time).since.size > 0;
    const found = isAnyUnused ? await listRunningImages(this.#backend) : undefined;
    const catalog = withImageUsers(buildImageCatalog(view), found?.running ?? []);
    const { since, expired } = findUnusedImages(catalog, this.#since, time);
    this.#since = since;
    if (expired.length === 0 || !this.#backend.isLeader()) return;
    if (found?.silent !== undefined) throw new Error(`${found.silent} did not list its containers`);
    for (const image of expired) {
      // It may have been pulled or tagged meanwhile. The store itself refuses if a service uses it.
      if (view.images.get(image.id)?.version !== image.version) continue;
      await this.#images.change({
        action: "remove",
        id: image.id,
        names: image.names,
        keep: false,
      });
      log.write("info", "pruned an unused image", { image: formatImageTitle(image) });
    }
  }
}

/** The same store, in which an image is also in use if only a task or a container has it. */
export function withRunningImages(
  backend: ApiBackend,
  images: ImageStore,
  evictor: Required<Pick<ImageStore, "evict">>,
): ImageStore {
  return {
    files: images.files,
    change: (change) => images.change(change),
    blob: (digest) => images.blob(digest),
    evict: (isSatisfied) => evictor.evict(isSatisfied),
    read: async () => {
      const { running } = await listRunningImages(backend);
      const stored = await images.read();
      return { ...stored, ...withImageUsers(stored, running) };
    },
  };
}

const containersSchema = v.array(v.object({ Id: v.string(), ImageID: v.string() }));

/**
 * Standalone containers use the cluster's images only on managers, and only their node knows them.
 * `silent` names a manager that did not respond.
 */
export async function listRunningImages(backend: ApiBackend) {
  const { view } = backend;
  const running: RunningImage[] = view.tasks.list().flatMap(({ spec, status, serviceName }) => {
    const digest = parsePinnedImage(spec.process.image)?.digest;
    const isRunning = digest !== undefined && !isTerminal(status.state);
    return isRunning ? [{ user: `service ${serviceName}`, digest }] : [];
  });
  const options = {
    path: "/containers/json?all=1&single=1",
    timeoutMs: STANDALONE_QUERY_TIMEOUT_MS,
    bytesMax: STANDALONE_RESPONSE_BYTES_MAX,
  };
  const managers = view.nodes.list().filter(({ spec }) => spec.role === "manager");
  const silent = await Promise.all(
    managers.map(async ({ id, status, description }) => {
      if (status.state !== "ready") return [description.hostname];
      const signal = AbortSignal.timeout(CONTAINER_LIST_TIMEOUT_MS);
      const response = await requestNode(backend, id, { ...options, signal });
      const rows = response.ok ? decodeWith(containersSchema, response.value) : response;
      if (!rows.ok) return [description.hostname];
      running.push(
        ...rows.value.map(({ Id, ImageID }) => ({ user: `container ${Id}`, digest: ImageID })),
      );
      return [];
    }),
  );
  return { running, silent: silent.flat()[0] };
}

/** A frozen node accepts the request and never responds. */
const CONTAINER_LIST_TIMEOUT_MS = 10_000;

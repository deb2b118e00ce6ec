/**
 * Keeps a manager's archives in sync with the store and with the other managers
 * (docs/internals/images.md). Managers call each other on `/bundles?keep=…`. A manager that lacks
 * the archive fetches it first, and replies once it is durable.
 */
import { createHash } from "node:crypto";
import type { Duplex } from "node:stream";
import { type NodeId, nodeId, type RaftId, raftId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkAcceptor, Network } from "@skein/common/io/network";
import type { Bundle } from "@skein/common/model/bundle";
import type { Image } from "@skein/common/model/image";
import type { NodeConfig } from "@skein/common/model/node-config";
import { fail, ok, type Result } from "@skein/common/result";
import { count } from "@skein/common/schema";
import {
  DELTA_BASES_MAX,
  fetchArchive,
  sendArchive,
} from "@skein/common/system/bundle/archive-link";
import { BlobStore } from "@skein/common/system/bundle/blob-store";
import { applyDelta, compareArchives, encodeDelta } from "@skein/common/system/bundle/delta";
import type { BlobInfo } from "@skein/common/system/bundle/pack";
import type { LayerPeer } from "@skein/common/system/image/layer-source";
import { createLinkDuplex } from "@skein/common/system/link/link-duplex";
import { pollUntil } from "@skein/common/system/poll";
import { decode, encode } from "@skein/common/wire/codec";
import type { RaftConfiguration } from "@skein/raft/protocol";
import { computeQuorumValue } from "@skein/raft/quorum";
import * as v from "valibot";
import type { Manager } from "../manager.ts";
import type { ClusterView, RowChange } from "../store/view.ts";
import {
  chooseDeltaBase,
  findMissingBundles,
  findUnusedArchives,
  type MissingBundle,
} from "./archive-diff.ts";
import { LayerFetchTree } from "./fetch-tree.ts";

/**
 * An unreferenced archive is kept this long after its last request, as a push may be in progress.
 */
const BUNDLE_UNREFERENCED_TTL_MS = 10 * 60_000;
/** How often a manager fetches missing archives and deletes unused ones when nothing changes. */
const BUNDLE_SYNC_INTERVAL_MS = 60_000;
/** Retry delay after an archive could not be fetched from any manager. */
const BUNDLE_RETRY_MS = 5000;
/** Timeout for asking a manager whether it has an archive. No response counts as no. */
const BUNDLE_QUERY_TIMEOUT_MS = 2000;
/** How long an archive is safe from eviction after each query, unless its row arrives earlier. */
const PROMISE_MS = { keep: BUNDLE_UNREFERENCED_TTL_MS, have: 30_000 } as const;
/** How long an eviction waits for backups to end. */
const BACKUP_WAIT = { timeoutMs: 30_000, intervalMs: 100 } as const;

/** The reply to `keep`. It confirms that the archive is complete and durable. */
export const archiveAckSchema = v.object({ bytes: count });

export interface BundleStoreDeps {
  readonly clock: Pick<Clock, "now">;
  readonly files: BlobStore;
  readonly view: ClusterView;
  readonly network: Network;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly nodeId: NodeId;
  readonly configuration: () => RaftConfiguration;
  /** Resolves true once the view holds every write that was acknowledged before this call. */
  readonly isCurrent: () => Promise<boolean>;
}

type State = "idle" | "syncing" | "syncing-dirty" | "closed";

/** The methods that the API uses. */
export type BundleBackend = Pick<
  BundleStore,
  | "has"
  | "receive"
  | "awaitMajority"
  | "missing"
  | "archives"
  | "read"
  | "deleteUnused"
  | "pauseEviction"
>;

export class BundleStore {
  readonly #deps: BundleStoreDeps;
  /**
   * When each archive was last requested. The store may be about to refer to a requested archive.
   */
  readonly #requestedAt = new Map<string, number>();
  /** Until when each archive waits for the row that will refer to it. */
  readonly #promised = new Map<string, number>();
  readonly #fetching = new Map<string, Promise<string | undefined>>();
  readonly #tree = new LayerFetchTree();
  /**
   * This process's start time. It is the request time of archives that are not in `#requestedAt`.
   */
  readonly #since: number;
  #timer: NodeJS.Timeout | undefined;
  #state: State = "idle";
  #pauses = 0;

  constructor(deps: BundleStoreDeps) {
    this.#deps = deps;
    this.#since = deps.clock.now();
  }

  get files(): BlobStore {
    return this.#deps.files;
  }

  /** Bundles of the store that are not on this manager's disk. */
  missing(): readonly MissingBundle[] {
    return findMissingBundles(this.#deps.view, this.#deps.files.sizes);
  }

  /** Lists the store's archives that are on this disk, and defers their deletion. */
  archives(): readonly { readonly digest: string; readonly bytes: number }[] {
    const { files, view } = this.#deps;
    const unused = new Set(findUnusedArchives(view, files.sizes));
    const used = [...files.sizes].filter(([digest]) => !unused.has(digest));
    for (const [digest] of used) this.#touch(digest);
    return used.map(([digest, bytes]) => ({ digest, bytes }));
  }

  has(digest: string): boolean {
    return this.#deps.files.sizes.has(digest);
  }

  /** Streams an archive. Throws at the end if the copy on disk is damaged. */
  read(digest: string): AsyncIterable<Uint8Array> {
    return this.#readVerified(digest);
  }

  /** Call at startup and whenever the store's bundles may have changed. */
  changed(): void {
    if (this.#state === "idle") void this.#sync();
    else if (this.#state === "syncing") this.#state = "syncing-dirty";
  }

  /** Ends the promises that this row has fulfilled. */
  rowChanged({ before, after }: RowChange): void {
    const [old, row] = [before, after] as readonly (Partial<Image & Bundle> | undefined)[];
    const isUntagged = (row?.names?.length ?? 0) < (old?.names?.length ?? 0);
    const stored = isUntagged ? [] : (row?.blobs ?? row?.versions?.slice(0, 1) ?? []);
    for (const { digest } of stored) this.#promised.delete(digest);
  }

  /** For a backup, which reads or links the archives. Call the result once to resume. */
  pauseEviction(): () => void {
    this.#pauses += 1;
    return () => {
      this.#pauses -= 1;
    };
  }

  /** Deletes unused archives without their grace period, except those of transfers in progress. */
  async deleteUnused(): Promise<void> {
    const { files, clock, isCurrent } = this.#deps;
    const isResumed = await pollUntil(async () => this.#pauses === 0, BACKUP_WAIT);
    if (!isResumed) throw new Error("a backup is reading them");
    if (!(await isCurrent())) throw new Error("the cluster has no leader");

    await this.#deleteArchives((digest) => {
      const isPromised = clock.now() < (this.#promised.get(digest) ?? 0);
      return this.#pauses === 0 && !isPromised && !files.isHeld(digest);
    });
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#state = "closed";
  }

  /**
   * Stores a client's archive on this disk and then on a majority of managers. With `base`, the
   * client sends a delta. It does not know the result's digest, so the base must be verified.
   */
  async receive(
    source: AsyncIterable<Uint8Array>,
    base?: string,
  ): Promise<Result<BlobInfo, string>> {
    const { files } = this.#deps;
    const archive =
      base === undefined ? source : applyDelta(source, this.#readVerified(base, files.scan(base)));
    const received = await files.receive(archive);
    if (!received.ok) return received;
    const { digest } = received.value;
    const safe = await this.awaitMajority(digest, "keep", base);
    return safe.ok ? received : safe;
  }

  /**
   * Queries every manager for the archive, and resolves with its length as soon as a majority has
   * it. `keep` makes the managers fetch it first, if possible as a delta from `base`.
   * `have` only checks.
   */
  awaitMajority(
    digest: string,
    mode: "keep" | "have",
    base?: string,
  ): Promise<Result<number, string>> {
    const { configuration, nodeId: self, files } = this.#deps;
    const { addresses, ...members } = configuration();
    const held = new Map<RaftId, number>();
    const errors: string[] = [];
    this.#promise(digest, mode);
    return new Promise((resolve) => {
      const ids = Object.keys(addresses).map(raftId);
      let open = ids.length;
      const onResult = (id: RaftId, result: Result<number, string>): void => {
        open -= 1;
        if (result.ok) held.set(id, result.value);
        else errors.push(result.error);
        const isSafe =
          computeQuorumValue({ addresses, ...members }, (member) => (held.has(member) ? 1 : 0)) > 0;
        const [bytes = 0] = held.values();
        if (isSafe) resolve(ok(bytes));
        else if (open === 0) {
          resolve(fail(`${held.size} of ${ids.length} managers have it (${errors.join("; ")})`));
        }
      };
      for (const id of ids) {
        const member = addresses[id];
        if (member === undefined) continue;
        const own = files.sizes.get(digest);
        if (member.nodeId !== self) {
          void this.#query({ ...member, digest, mode, base }).then((result) =>
            onResult(id, result),
          );
        } else
          setImmediate(() =>
            onResult(id, own === undefined ? fail("not on this manager") : ok(own)),
          );
      }
    });
  }

  /** Serves `/bundles`. Any node may fetch. Only managers may send `keep` and `have`. */
  readonly accept: LinkAcceptor = (peer, query) => {
    const { files } = this.#deps;
    const keep = query.get("keep") ?? query.get("have");
    if (keep !== null) {
      if (peer.role !== "manager") return "only managers may query stored archives";
      const mayFetch = query.has("keep");
      this.#promise(keep, mayFetch ? "keep" : "have");
      if (!files.sizes.has(keep) && !mayFetch) return "archive not found";
      return {
        opened: (link) => void this.#acknowledge(link, keep, peer.nodeId, query.getAll("base")),
        message: ignore,
        closed: ignore,
      };
    }
    const layer = query.get("source");
    if (layer !== null) return this.#refer(peer.nodeId, layer);
    const digest = query.get("digest") ?? "";
    const total = files.sizes.get(digest);
    if (total === undefined) return "bundle not found";
    this.#touch(digest);
    const { stream, receiver } = createLinkDuplex();
    this.#send(stream, { digest, bytes: total }, query).catch((error: unknown) => {
      this.#deps.log.write("debug", "archive transfer aborted", { digest, error: String(error) });
    });
    return receiver;
  };

  #send(stream: Duplex, { digest, bytes }: BlobInfo, query: URLSearchParams): Promise<void> {
    const { files, view } = this.#deps;
    const from = Number(query.get("from") ?? "0");
    if (from !== 0) return sendArchive(stream, bytes, files.read(digest, from));

    const offered = query.get("bases")?.split(",", DELTA_BASES_MAX) ?? [];
    const index = chooseDeltaBase(view, files.sizes, digest, offered);
    const base = index === undefined ? undefined : offered[index];
    // If damage here spoils the delta, the receiver asks for the whole archive, which is verified.
    if (base !== undefined) {
      const parts = compareArchives(files.scan(base), files.scan(digest));
      return sendArchive(stream, bytes, encodeDelta(parts), index);
    }

    // A transfer in progress has just checked its new blobs, and the receiver checks them again.
    const isNew = files.isHeld(digest) && findUnusedArchives(view, files.sizes).includes(digest);
    return sendArchive(stream, bytes, isNew ? files.read(digest) : this.#readVerified(digest));
  }

  /** `/bundles?source=…` names the worker that `requester` fetches a layer from, if any. */
  #refer(requester: NodeId, digest: string): ReturnType<LinkAcceptor> {
    const { files, view, clock } = this.#deps;
    const id = files.sizes.has(digest)
      ? this.#tree.join(digest, requester, clock.now())
      : undefined;
    const node = id === undefined ? undefined : view.nodes.get(id);
    const source: LayerPeer | null =
      node?.status.state === "ready"
        ? { expect: node.id, address: node.description.controlAddress }
        : null;
    return { opened: (link) => void link.send(encode(source)), message: ignore, closed: ignore };
  }

  /** Streams an archive and verifies its digest. A damaged archive is fetched again. */
  async *#readVerified(
    digest: string,
    source?: AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array> {
    const { files, log } = this.#deps;
    const hash = createHash("sha256");
    for await (const chunk of source ?? files.read(digest)) {
      hash.update(chunk);
      yield chunk;
    }
    if (`sha256:${hash.digest("hex")}` === digest) return;
    log.write("error", "an archive is damaged: fetching it again", { digest });
    await files.remove(digest);
    this.changed();
    throw new Error("the archive is damaged");
  }

  async #acknowledge(
    link: Link,
    digest: string,
    holder: NodeId,
    bases: readonly string[],
  ): Promise<void> {
    const error = await this.fetch(digest, holder, bases);
    const bytes = this.#deps.files.sizes.get(digest);
    if (bytes === undefined) link.close(error ?? "archive not found");
    else link.send(encode({ bytes }));
  }

  /** Fetches a missing archive, from `holder` first. Resolves with the error text, if any. */
  fetch(
    digest: string,
    holder?: NodeId,
    bases: readonly string[] = [],
  ): Promise<string | undefined> {
    const { metrics } = this.#deps;
    const pending = this.#fetching.get(digest);
    if (pending !== undefined) return pending;
    if (this.has(digest)) return Promise.resolve(undefined);
    const fetching = this.#download(digest, holder, bases).then((received) => {
      this.#fetching.delete(digest);
      const result = received.ok ? "done" : "failed";
      metrics.count("skein_bundles_fetched_total", 1, { result });
      return received.ok ? undefined : received.error;
    });
    this.#fetching.set(digest, fetching);
    return fetching;
  }

  /** Tries a delta first, if one of the bases is on this disk. */
  async #download(
    digest: string,
    holder: NodeId | undefined,
    known: readonly string[],
  ): Promise<Result<BlobInfo, string>> {
    const { files, network } = this.#deps;
    const deps = { network, managers: () => this.#others(holder) };
    let isDelta = false;
    const read = (base: string): AsyncIterable<Uint8Array> => {
      isDelta = true;
      return files.scan(base);
    };
    const bases = known
      .filter((base) => this.has(base))
      .map((base) => ({ digest: base, read: () => read(base) }));
    const first = await files.receive(fetchArchive(deps, digest, { bases }), digest);
    return first.ok || !isDelta ? first : files.receive(fetchArchive(deps, digest), digest);
  }

  #others(first?: NodeId): readonly string[] {
    const { configuration, nodeId: self } = this.#deps;
    const members = Object.values(configuration().addresses);
    members.sort((a, b) => Number(b.nodeId === first) - Number(a.nodeId === first));
    return members.filter((member) => member.nodeId !== self).map(({ address }) => address);
  }

  #query(request: {
    readonly nodeId: string;
    readonly address: string;
    readonly digest: string;
    readonly mode: "keep" | "have";
    readonly base: string | undefined;
  }): Promise<Result<number, string>> {
    const { address, digest, mode, base, nodeId: peer } = request;
    const { network } = this.#deps;
    const query = new URLSearchParams({ [mode]: digest, ...(base && { base }) }).toString();
    return new Promise((resolve) => {
      let open: Link | undefined;
      const end = (result: Result<number, string>): void => {
        clearTimeout(timer);
        resolve(result);
        dial.cancel();
        open?.close("answered");
      };
      // `keep` has no timeout, because a transfer may be long. The link detects a dead peer.
      const timer =
        mode === "keep"
          ? undefined
          : setTimeout(() => end(fail(`${address} is not responding`)), BUNDLE_QUERY_TIMEOUT_MS);
      const dial = network.dial(
        { address, path: "/bundles", query, expect: nodeId(peer) },
        {
          opened: (link) => {
            open = link;
          },
          message: (bytes) => {
            const ack = decode(archiveAckSchema, bytes);
            end(ack.ok ? ok(ack.value.bytes) : fail(`${address}: ${ack.error.reason}`));
          },
          closed: ({ reason }) => end(fail(`${address}: ${reason}`)),
        },
      );
    });
  }

  #touch(digest: string): void {
    this.#requestedAt.set(digest, this.#deps.clock.now());
  }

  #promise(digest: string, mode: "keep" | "have"): void {
    const until = this.#deps.clock.now() + PROMISE_MS[mode];
    this.#promised.set(digest, Math.max(until, this.#promised.get(digest) ?? 0));
    this.#touch(digest);
  }

  /** Fetches missing archives and deletes unused ones. Repeats if the store changed meanwhile. */
  async #sync(): Promise<void> {
    this.#state = "syncing";
    clearTimeout(this.#timer);
    const { files, log, metrics } = this.#deps;
    let delayMs = BUNDLE_SYNC_INTERVAL_MS;
    for (const { name, digest, bytes } of this.missing()) {
      // A file that is here but listed as lacking has the wrong length: the disk damaged it.
      if (files.sizes.has(digest)) await files.remove(digest);
      const error = await this.fetch(digest);
      if (error === undefined) log.write("info", "bundle fetched", { name, digest, bytes });
      else log.write("warn", "failed to fetch a missing bundle", { name, digest, problem: error });
      if (error !== undefined) delayMs = BUNDLE_RETRY_MS;
    }
    await this.#sweep();
    metrics.gauge("skein_bundles_missing", this.missing().length);
    const bytes = [...files.sizes.values()].reduce((sum, size) => sum + size, 0);
    metrics.gauge("skein_bundle_archive_bytes", bytes);
    const state = this.#now();
    if (state === "closed") return;
    this.#state = "idle";
    this.#timer = setTimeout(() => this.changed(), state === "syncing" ? delayMs : 0).unref();
  }

  /** Reads the state without the type narrowing that the compiler keeps across an `await`. */
  #now(): State {
    return this.#state;
  }

  /** Deletes unused archives. This needs a current view, as a stale one may lack a new row. */
  async #sweep(): Promise<void> {
    const { files, view, isCurrent, clock } = this.#deps;
    const isOld = (digest: string): boolean => {
      // The store refers to an image's first layers only once its last layer has arrived.
      if (files.mayBeNeeded(digest) || this.#fetching.size > 0) return false;
      const requestedAt = this.#requestedAt.get(digest) ?? this.#since;
      return clock.now() - requestedAt > BUNDLE_UNREFERENCED_TTL_MS;
    };
    if (!findUnusedArchives(view, files.sizes).some(isOld) || !(await isCurrent())) return;
    await this.#deleteArchives(isOld);
  }

  /** Decides on all at once, because a row may arrive while a file is being deleted. */
  async #deleteArchives(mayDelete: (digest: string) => boolean): Promise<void> {
    const { files, view, log } = this.#deps;
    const deletions = findUnusedArchives(view, files.sizes)
      .filter(mayDelete)
      .map(async (digest) => {
        this.#requestedAt.delete(digest);
        this.#promised.delete(digest);
        await files.remove(digest);
        log.write("info", "deleted an unused archive", { digest });
      });
    await Promise.all(deletions);
  }
}

const ignore = (): void => undefined;

type Adapters = Pick<BundleStoreDeps, "clock" | "network" | "log" | "metrics"> & {
  readonly config: NodeConfig;
};

/** Archives are kept in `directory`, outside the log, so learners never replay unused archives. */
export async function openBundleStore(
  { config, clock, network, log, metrics }: Adapters,
  manager: Manager,
  directory: string,
): Promise<BundleStore> {
  const store = new BundleStore({
    clock,
    network,
    metrics,
    log,
    nodeId: config.nodeId,
    view: manager.view,
    files: await BlobStore.open(directory),
    configuration: () => manager.status().raft.configuration,
    isCurrent: () => new Promise((resolve) => manager.linearize(({ ok }) => resolve(ok))),
  });
  manager.store.onChange((changes) => {
    const rows = changes.filter(({ table }) => table === "bundle" || table === "image");
    for (const row of rows) store.rowChanged(row);
    if (rows.length > 0) store.changed();
  });
  store.changed();
  return store;
}

/**
 * Keeps the attachments of this node's containers to overlay networks, in memory and in a file for
 * the next worker. A container holds them while it runs or waits for a restart by its policy. The
 * caller serializes the operations on one container.
 */
import { existsSync, renameSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { must } from "@skein/common/assert";
import { taskId as asTaskId, type TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import {
  type AttachmentRequest,
  attachmentRequestSchema,
  validateAttachmentNames,
} from "@skein/common/model/attachment";
import { type AttachedNetwork, attachedNetworkSchema } from "@skein/common/model/network";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { Result } from "@skein/common/result";
import { count, type Decoded, id as idSchema } from "@skein/common/schema";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { systemRandom } from "@skein/common/system/system-random";
import type { AttachableNetwork } from "@skein/common/wire/attachment-messages";
import * as v from "valibot";
import type { MessageToDataPlane } from "../dataplane/protocol.ts";
import { type AttachError, AttachmentClient } from "./attachment-client.ts";
import { readRecordFile } from "./record-file.ts";

const namespacesSchema = v.object({
  networkNamespace: v.string(),
  userNamespace: v.exactOptional(v.string()),
});
type Namespaces = Decoded<typeof namespacesSchema>;

const linkSchema = v.object({
  id: idSchema<TaskId>(),
  request: attachmentRequestSchema,
  network: attachedNetworkSchema,
  /** The number of its interface in the container. */
  index: count,
  /** Set while the interface is in the container. `task` is the namespace that it came from. */
  plugged: v.exactOptional(v.object({ container: namespacesSchema, task: v.string() })),
});
export type OverlayLink = Decoded<typeof linkSchema>;
const fileSchema = v.object({ schema: v.literal(1), links: v.array(linkSchema) });

/** The packet forwarding, implemented in planes/bridge. */
export interface OverlayBackend {
  /** Gives the container the interface. Returns the namespace that `unplug` returns it to. */
  plug(link: OverlayLink, container: Namespaces): Promise<string>;
  unplug(link: OverlayLink, container: Namespaces, task: string): Promise<void>;
  detach(id: TaskId): void;
}

export interface OverlayOptions {
  readonly path: string;
  readonly backend: OverlayBackend;
  readonly clock: Clock;
  readonly log: Log;
  /** Tells the data plane and other nodes of an attachment, as the agent does of a task. */
  readonly announce: (message: MessageToDataPlane) => void;
}

export interface OverlayListener {
  /** The container's address or interface is gone. */
  lost(container: TaskId): void;
  routes(routes: readonly ServiceRoute[]): void;
}

export type OverlayWish = Omit<AttachmentRequest, "id" | "address">;

/** The start may succeed later, for example once there is a leader. */
export class TemporaryStartError extends Error {}

export class OverlayAttachments {
  readonly client: AttachmentClient;
  readonly #options: OverlayOptions;
  readonly #links = new Map<TaskId, OverlayLink>();
  /** The process of each running container that has attachments. */
  readonly #pids = new Map<TaskId, number>();
  readonly #announced = new Map<TaskId, number>();
  #listener: OverlayListener | undefined;
  #isPlaneReady = false;

  constructor(options: OverlayOptions) {
    this.#options = options;
    this.client = new AttachmentClient(options.clock, (id, reason) => {
      options.log.write("warn", "the leader refused a container's address", { id, reason });
      this.lose(id);
    });
  }

  /** Takes over the attachments that `isKept` accepts. The others are released. */
  adopt(isKept: (request: AttachmentRequest) => boolean, listener: OverlayListener): void {
    const { path, log, clock } = this.#options;
    this.#listener = listener;
    if (!existsSync(path)) return;
    const file = readRecordFile(fileSchema, path);
    if (file === undefined) {
      // It describes only the current runs. A container gets new attachments at its next start.
      const keptAs = `${path}.unreadable-${clock.wall()}`;
      renameSync(path, keptAs);
      log.write("error", "the containers' attachments are unreadable", { keptAs });
    }
    for (const link of file?.links ?? []) {
      if (link.plugged === undefined || !isKept(link.request)) continue;
      this.#links.set(link.id, link);
      this.client.restore(link.request);
    }
    this.#save();
  }

  /** The ids under which the plane knows the attachments. */
  ids(): readonly TaskId[] {
    return [...this.#links.keys()];
  }

  /** The plane has adopted the attachments. */
  planeReady(): void {
    this.#isPlaneReady = true;
    this.#announce();
  }

  /** Returns false if the id is not that of an attachment. */
  lose(id: TaskId): boolean {
    const link = this.#links.get(id);
    if (link === undefined) return false;
    this.#listener?.lost(link.request.container);
    void this.#drop([link]);
    return true;
  }

  routes(routes: readonly ServiceRoute[]): void {
    this.#listener?.routes(routes);
  }

  find(reference: string): Promise<Result<AttachableNetwork | undefined, AttachError>> {
    return new Promise((resolve) => this.client.find(reference, resolve));
  }

  list(container: TaskId): readonly OverlayLink[] {
    return [...this.#links.values()].filter(({ request }) => request.container === container);
  }

  /** Gets the missing addresses, updates names, and releases all other attachments. */
  async acquire(container: TaskId, wishes: readonly OverlayWish[]): Promise<void> {
    for (const wish of wishes) {
      const held = this.list(container).find(({ request }) => request.network === wish.network);
      if (held === undefined) await this.#acquire(wish);
      else this.#rename(held, wish);
    }
    const isWished = ({ request }: OverlayLink): boolean =>
      wishes.some(({ network }) => network === request.network);
    await this.#drop(this.list(container).filter((link) => !isWished(link)));
  }

  /** Gives the container the interfaces that it lacks. */
  async plug(container: TaskId, namespaces: Namespaces): Promise<void> {
    for (const link of this.list(container).filter(({ plugged }) => plugged === undefined)) {
      const task = await this.#options.backend.plug(link, namespaces).catch((cause: Error) => {
        const message = `Could not attach to network ${link.request.network}: ${cause.message}`;
        throw new Error(message, { cause });
      });
      this.#put({ ...link, plugged: { container: namespaces, task } });
    }
    this.#announce();
  }

  started(container: TaskId, pid: number): void {
    this.#pids.set(container, pid);
    this.#announce();
  }

  /** Takes the interfaces out of a container that has ended. It keeps its addresses. */
  async unplug(container: TaskId): Promise<void> {
    this.#pids.delete(container);
    for (const link of this.list(container)) await this.#unplug(link);
  }

  release(container: TaskId): Promise<void> {
    this.#pids.delete(container);
    return this.#drop(this.list(container));
  }

  async #acquire(wish: OverlayWish): Promise<void> {
    const request = { ...wish, id: asTaskId(systemRandom().id()) };
    const granted = await new Promise<Result<AttachedNetwork, AttachError>>((resolve) =>
      this.client.acquire(request, resolve),
    );
    if (!granted.ok) throw toError(wish, granted.error);
    const network = granted.value;
    const used = new Set(this.list(wish.container).map(({ index }) => index));
    const indexes = Array.from({ length: used.size + 1 }, (_, at) => at + 1);
    const index = must(
      indexes.find((each) => !used.has(each)),
      "a free interface name",
    );
    const { id } = request;
    this.#links.set(id, { id, request: { ...request, address: network.address }, network, index });
  }

  #rename(link: OverlayLink, wish: OverlayWish): void {
    const request = { ...link.request, ...wish };
    if (isDeepStrictEqual(request, link.request)) return;
    const reason = validateAttachmentNames(request);
    if (reason !== undefined) throw toError(wish, { reason });
    this.#put({ ...link, request });
    this.client.rename(request);
  }

  /** The leader is told first, for a `network rm` that follows. The address cools down. */
  async #drop(links: readonly OverlayLink[]): Promise<void> {
    if (links.length === 0) return;
    const ids = links.map(({ id }) => id);
    for (const id of ids) this.#links.delete(id);
    this.#save();
    const released = new Promise<void>((resolve) => this.client.release(ids, () => resolve()));
    for (const link of links) {
      if (this.#announced.delete(link.id))
        this.#options.announce({ kind: "task-gone", taskId: link.id });
      await this.#unplug(link);
      this.#options.backend.detach(link.id);
    }
    await released;
  }

  async #unplug({ plugged, ...link }: OverlayLink): Promise<void> {
    if (plugged === undefined) return;
    const { backend, log } = this.#options;
    await backend.unplug(link, plugged.container, plugged.task).catch(({ message }: Error) => {
      log.write("warn", "cannot take an interface from a container", { error: message });
    });
    this.#put(link);
  }

  /** Does nothing for a link that was dropped meanwhile. */
  #put(link: OverlayLink): void {
    if (!this.#links.has(link.id)) return;
    this.#links.set(link.id, link);
    this.#save();
  }

  #announce(): void {
    for (const { id, request, network, plugged } of this.#links.values()) {
      const pid = this.#pids.get(request.container);
      if (!this.#isPlaneReady || pid === undefined || plugged === undefined) continue;
      if (this.#announced.get(id) === pid) continue;
      this.#announced.set(id, pid);
      const task = { taskId: id, name: request.name, pid, targetPorts: [], draining: false };
      const where = { hostAddress: network.address, networks: [network] };
      this.#options.announce({ kind: "task", task: { ...task, ...where } });
    }
  }

  /** A full disk must not keep a container's attachments from being released. */
  #save(): void {
    const { path, log } = this.#options;
    try {
      replaceFile(path, JSON.stringify({ schema: 1, links: [...this.#links.values()] }));
    } catch (error) {
      log.write("warn", "cannot save the containers' attachments", { error: String(error) });
    }
  }
}

function toError({ network }: OverlayWish, { reason, isTemporary }: AttachError): Error {
  const message = `Could not attach to network ${network}: ${reason}`;
  return isTemporary ? new TemporaryStartError(message) : new Error(message);
}

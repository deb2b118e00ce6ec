/**
 * The pending writes of one command, layered over the current state. A handler reads its own writes
 * here. They reach the tables only if the handler ends with `accept`.
 *
 * Invariants:
 *   D1. Every written row gets the command's log index as its version, and the command's wall time
 *       if the row has timestamps.
 *   D2. Writes are ordered by table, then by when the handler first touched the row. The order is
 *       the same on every replica, because handlers iterate only over sorted lists and command
 *       items.
 */
import type { BundleId, LogIndex, NetworkId, TaskId } from "@skein/common/ids";
import { parseAddress } from "@skein/common/ipv4";
import type { Bundle } from "@skein/common/model/bundle";
import type { Cluster } from "@skein/common/model/cluster";
import type { Config } from "@skein/common/model/config";
import { FEATURES } from "@skein/common/model/features";
import type { Image } from "@skein/common/model/image";
import type {
  NetworkAddress,
  NetworkAttachmentSpec,
  OverlayNetwork,
} from "@skein/common/model/network";
import type { Node } from "@skein/common/model/node";
import type { Secret } from "@skein/common/model/secret";
import type { Service } from "@skein/common/model/service";
import type { Stack } from "@skein/common/model/stack";
import { type Slot, slotKey, type Task } from "@skein/common/model/task";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { fail, ok, type Result } from "@skein/common/result";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import type { StoreTime } from "@skein/common/time";
import { findNextFreeAddress, parseAddressPool } from "./addresses.ts";
import type { Command, CommandError, CommandOf, CommandResult } from "./command.ts";
import { ADDRESS_COOLDOWN_MS } from "./limits.ts";
import {
  describeExhaustedNetwork,
  explainAddressShortage,
  getAddressUse,
  isAllocatable,
  leaseAddress,
  startAddressCooldown,
} from "./network-addresses.ts";
import { getTaskAddressRange } from "./subnets.ts";
import type { StoreView } from "./tables.ts";
import type { RowWrite, TableWrite } from "./write.ts";

/** The log index and envelope fields of the command being applied. */
export interface ApplyContext {
  readonly index: LogIndex;
  /** The store's replicated clock: the later of its previous value and the command's time. */
  readonly time: StoreTime;
  readonly wall: number;
  /** The command's version. A handler's behaviour for a released version is frozen. */
  readonly commandVersion: number;
}

/** A handler's result: the writes to commit, and the response for the caller. */
export interface AppliedCommand {
  readonly writes: readonly TableWrite[];
  readonly addressCursor: number;
  readonly accepted: CommandResult;
}

export interface TaskAddresses {
  readonly address: string;
  readonly networks?: readonly NetworkAddress[];
}

export type CommandOutcome = Result<AppliedCommand, CommandError>;

export type CommandHandler<Kind extends Command["kind"]> = (
  draft: StoreDraft,
  command: CommandOf<Kind>,
) => CommandOutcome;

/** One table's rows as the command sees them. */
class Overlay<Id extends string, Row extends object> {
  readonly #base: (id: Id) => Row | undefined;
  readonly #getId: (row: Row) => Id;
  readonly #stamp: (row: Row) => Row;
  /** The written rows in order of first write (D2), undefined if removed. Created on first use. */
  #written: Map<Id, Row | undefined> | undefined;

  constructor(
    base: (id: Id) => Row | undefined,
    getId: (row: Row) => Id,
    stamp: (row: Row) => Row,
  ) {
    this.#base = base;
    this.#getId = getId;
    this.#stamp = stamp;
  }

  get(id: Id): Row | undefined {
    return this.#written?.has(id) === true ? this.#written.get(id) : this.#base(id);
  }

  put(row: Row): void {
    this.#note(this.#getId(row), this.#stamp(row));
  }

  remove(id: Id): void {
    this.#note(id, undefined);
  }

  #note(id: Id, row: Row | undefined): void {
    this.#written ??= new Map();
    this.#written.set(id, row);
  }

  writes(): readonly RowWrite<Row>[] {
    if (this.#written === undefined) return [];
    const writes: RowWrite<Row>[] = [];
    for (const [id, after] of this.#written) {
      const before = this.#base(id);
      if (before !== undefined || after !== undefined) writes.push({ id, before, after });
    }
    return writes;
  }
}

export class StoreDraft {
  readonly view: StoreView;
  readonly ctx: ApplyContext;
  readonly nodes: Overlay<Node["id"], Node>;
  readonly services: Overlay<Service["id"], Service>;
  readonly slots: Overlay<string, Slot>;
  readonly tasks: Overlay<TaskId, Task>;
  readonly configs: Overlay<Config["id"], Config>;
  readonly networks: Overlay<NetworkId, OverlayNetwork>;
  readonly stacks: Overlay<Stack["id"], Stack>;
  readonly secrets: Overlay<Secret["id"], Secret>;
  readonly bundles: Overlay<BundleId, Bundle>;
  readonly images: Overlay<string, Image>;
  readonly volumes: Overlay<string, VolumeCopy>;
  readonly volumeSets: Overlay<string, VolumeSet>;
  readonly #skipped: { readonly item: string; readonly reason: string }[] = [];
  readonly #taken = new Set<string>();
  readonly #released = new Set<string>();
  /** Overlay network addresses that this command has allocated. */
  readonly #leased = new Map<string, NetworkId>();
  readonly #withheld = new Map<NetworkId, ReadonlyMap<number, number>>();
  #cluster: Cluster | undefined;
  #addressCursor: number;
  /** How many tasks waiting for an address have been visited. A command makes one pass. */
  #waitingSeen = 0;

  constructor(view: StoreView, ctx: ApplyContext) {
    const stamp = { version: ctx.index, updatedAt: ctx.wall };
    this.view = view;
    this.ctx = ctx;
    this.#addressCursor = view.addressCursor;
    this.nodes = new Overlay(view.nodes.get, getId, (row) => ({ ...row, ...stamp }));
    this.services = new Overlay(view.services.get, getId, (row) => ({ ...row, ...stamp }));
    this.tasks = new Overlay(view.tasks.get, getId, (row) => ({ ...row, ...stamp }));
    this.configs = new Overlay(view.configs.get, getId, (row) => ({ ...row, ...stamp }));
    this.networks = new Overlay(view.networks.get, getId, (row) => ({ ...row, ...stamp }));
    this.stacks = new Overlay(view.stacks.get, getId, (row) => ({ ...row, ...stamp }));
    this.secrets = new Overlay(view.secrets.get, getId, (row) => ({ ...row, ...stamp }));
    this.bundles = new Overlay(view.bundles.get, getId, (row) => ({ ...row, ...stamp }));
    this.images = new Overlay(view.images.get, getId, (row) => ({ ...row, ...stamp }));
    this.volumes = new Overlay(view.volumes.get, getId, (row) => ({ ...row, ...stamp }));
    this.volumeSets = new Overlay(view.volumeSets.get, getId, (row) => ({ ...row, ...stamp }));
    // A slot has no timestamps, because it is never displayed on its own.
    this.slots = new Overlay(
      view.slots.get,
      (slot) => slotKey(slot.serviceId, slot.slot),
      (row) => ({ ...row, version: ctx.index }),
    );
  }

  /** The version and timestamps of a new row. */
  newRowMeta(): Pick<Node, "version" | "createdAt" | "updatedAt"> {
    return {
      version: this.ctx.index,
      createdAt: this.ctx.wall,
      updatedAt: this.ctx.wall,
    };
  }

  putCluster(row: Cluster): void {
    this.#cluster = row;
  }

  /** Writes the cluster's row with this command's version and time (D1). */
  updateCluster(row: Cluster): void {
    this.putCluster({ ...row, version: this.ctx.index, updatedAt: this.ctx.wall });
  }

  /** Reports an outdated item as skipped, without rejecting the command. */
  skip(item: string, reason: string): void {
    this.#skipped.push({ item, reason });
  }

  /** Allocates a task address from the pool. Undefined if the pool is exhausted. */
  takeAddress(): string | undefined {
    const pool = parseAddressPool(getTaskAddressRange(this.view.cluster?.taskPool ?? ""));
    if (pool === undefined) return undefined;
    const held = this.view.addressesHeld + this.#taken.size - this.#released.size;
    // Without this check, every task would scan the whole pool when it is full.
    if (held >= pool.usable) return undefined;
    const found = findNextFreeAddress(pool, this.#addressCursor, (address) =>
      this.#isHeld(address),
    );
    if (found === undefined) return undefined;
    this.#addressCursor = found.cursor;
    this.#taken.add(found.address);
    return found.address;
  }

  releaseAddress(address: string): void {
    if (!this.#taken.delete(address)) this.#released.add(address);
  }

  /** Allocates all of a task's addresses, or none and returns the reason (N4). */
  takeAddresses(attachments: readonly NetworkAttachmentSpec[]): Result<TaskAddresses, string> {
    const networks = this.takeNetworkAddresses(attachments.map(({ networkId }) => networkId));
    if (!networks.ok) return networks;
    const address = this.takeAddress();
    if (address !== undefined) {
      return ok(attachments.length === 0 ? { address } : { address, networks: networks.value });
    }
    this.#unlease(networks.value);
    return fail(`no address available in ${this.view.cluster?.taskPool ?? "the cluster"}`);
  }

  /** Allocates one address on each network, or none and returns the reason. */
  takeNetworkAddresses(
    ids: readonly NetworkId[],
    isVip = false,
  ): Result<readonly NetworkAddress[], string> {
    const taken: NetworkAddress[] = [];
    for (const id of ids) {
      const found = this.takeNetworkAddress(id, undefined, isVip);
      if (!found.ok) {
        this.#unlease(taken);
        return found;
      }
      taken.push(found.value);
    }
    return ok(taken);
  }

  /** Allocates the `wanted` address of the network, or else the next free one. */
  takeNetworkAddress(
    id: NetworkId,
    wanted?: string,
    isVip = false,
  ): Result<NetworkAddress, string> {
    const network = this.networks.get(id);
    const inherits = this.ctx.commandVersion >= FEATURES.inheritedSubnets;
    if (network === undefined || (inherits && network.removedAt !== undefined)) {
      return fail(`network ${id} is gone`);
    }

    const { time } = this.ctx;
    const withheld = this.#withheld.get(id) ?? getAddressUse(this.view, network, time).withheld;
    this.#withheld.set(id, withheld);
    const isHeld = (address: string, after: number = time) =>
      this.#leased.has(address) ||
      this.view.networkAddressHolder(address) !== undefined ||
      (withheld.get(parseAddress(address) ?? 0) ?? 0) > after;
    if (wanted !== undefined) {
      if (isHeld(wanted) || !isAllocatable(network, wanted)) {
        return fail(`address ${wanted} is not free`);
      }
      this.#leased.set(wanted, id);
      return ok({ networkId: id, address: wanted });
    }

    let found = leaseAddress(network, time, isHeld);
    // N5: a task can wait for its address, but a service without one would be refused.
    if (isVip)
      found ??= leaseAddress(network, time, (at) => isHeld(at, time + ADDRESS_COOLDOWN_MS));
    if (found === undefined) return fail(this.#exhausted(network));
    this.networks.put(found.network);
    this.#leased.set(found.address, id);
    return ok({ networkId: id, address: found.address });
  }

  /**
   * Releases addresses. None is reused before `ADDRESS_COOLDOWN_MS`, not even by this command (N2).
   */
  releaseNetworkAddresses(addresses: readonly NetworkAddress[]): void {
    for (const { networkId, address } of addresses) {
      const network = this.networks.get(networkId);
      if (network !== undefined)
        this.networks.put(startAddressCooldown(network, address, this.ctx.time));
    }
  }

  /** Undoes uncommitted allocations. No node has seen the addresses, so they are free at once. */
  #unlease(addresses: readonly NetworkAddress[]): void {
    for (const { address } of addresses) this.#leased.delete(address);
  }

  #exhausted(network: OverlayNetwork): string {
    if (this.ctx.commandVersion >= FEATURES.inheritedSubnets) {
      const { problem, remedy } = explainAddressShortage(this.view, network, this.ctx.time);
      return `${problem}; ${remedy}`.slice(0, SHORT_TEXT_MAX);
    }
    const leased = [...this.#leased.values()].filter((id) => id === network.id).length;
    return describeExhaustedNetwork(
      network,
      this.view.networkAddresses(network.id).size + leased,
      this.ctx.time,
    );
  }

  /** The next task that was made without an address and still has none, lowest id first. */
  nextWaiting(): Task | undefined {
    const waiting = this.view.newTasks();
    while (this.#waitingSeen < waiting.length) {
      const seen = waiting[this.#waitingSeen];
      this.#waitingSeen += 1;
      const task = seen === undefined ? undefined : this.tasks.get(seen.id);
      if (task?.status.state === "new") return task;
    }
    return undefined;
  }

  accept(id?: string): CommandOutcome {
    const accepted = { warnings: [], skipped: this.#skipped };
    return ok({
      writes: this.#writes(),
      addressCursor: this.#addressCursor,
      accepted: id === undefined ? accepted : { id, ...accepted },
    });
  }

  #isHeld(address: string): boolean {
    if (this.#taken.has(address)) return true;
    return !this.#released.has(address) && this.view.addressHolder(address) !== undefined;
  }

  #writes(): readonly TableWrite[] {
    const writes: TableWrite[] = [];
    if (this.#cluster !== undefined) {
      const { cluster } = this.view;
      writes.push({
        table: "cluster",
        id: this.#cluster.id,
        before: cluster,
        after: this.#cluster,
      });
    }
    for (const write of this.nodes.writes()) writes.push({ table: "node", ...write });
    for (const write of this.services.writes()) writes.push({ table: "service", ...write });
    for (const write of this.slots.writes()) writes.push({ table: "slot", ...write });
    for (const write of this.tasks.writes()) writes.push({ table: "task", ...write });
    for (const write of this.configs.writes()) writes.push({ table: "config", ...write });
    for (const write of this.networks.writes()) writes.push({ table: "network", ...write });
    for (const write of this.stacks.writes()) writes.push({ table: "stack", ...write });
    for (const write of this.secrets.writes()) writes.push({ table: "secret", ...write });
    for (const write of this.bundles.writes()) writes.push({ table: "bundle", ...write });
    for (const write of this.images.writes()) writes.push({ table: "image", ...write });
    for (const write of this.volumes.writes()) writes.push({ table: "volume", ...write });
    for (const write of this.volumeSets.writes()) writes.push({ table: "volume-set", ...write });
    return writes;
  }
}

function getId<Id extends string>(row: { readonly id: Id }): Id {
  return row.id;
}

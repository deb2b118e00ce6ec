/**
 * Watches what can change under a running node: free space, address, hostname, the managers'
 * addresses and where ports are published. All but the first are kept in `node.json`. A write that
 * fails is retried later. It also notices when a part of the node fails or recovers.
 */

import { isIP } from "node:net";
import os from "node:os";
import { isDeepStrictEqual } from "node:util";
import { type DiskLevel, rateDiskSpace } from "@skein/common/disk-policy";
import { parseHost } from "@skein/common/host-port";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { MachineFault } from "@skein/common/model/machine-fault";
import type { NodeDescription } from "@skein/common/model/node";
import { getListenHost, type NodeConfig } from "@skein/common/model/node-config";
import type { PublishAddresses } from "@skein/common/model/publish-addresses";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { tryWrite, writeInBackground } from "@skein/common/system/fs/background-writes";
import { restoreBallast } from "@skein/common/system/fs/ballast";
import { makeRoom, measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { msUntilNextTick } from "@skein/common/system/system-clock";
import { type MountReport } from "../api/unnamed-mounts.ts";
import { optionOrDefault } from "./command-line.ts";
import {
  findDevice,
  handleAddressChange,
  isAddressGone,
  logAddressWait,
} from "./follow-address.ts";
import { writeNodeConfig } from "./membership.ts";

/** A node waits this long before it starts again on request, so that the response leaves first. */
const RESTART_DELAY_MS = 500;

export interface HostWatcherOptions {
  readonly stateDir: string;
  readonly config: NodeConfig;
  readonly log: Log;
  readonly metrics: Metrics;
  /** The node's description has changed. */
  readonly changed: () => void;
  /** `node.json` has a new address, and the node must start again to use it. */
  readonly moved: () => void;
  /** Tells the machine's `skein` why the node does not work, or that it does again. */
  readonly explain: (reason: string | undefined) => void;
  readonly findFaults: () => readonly MachineFault[];
}

type Followed = Pick<NodeConfig, "name" | "followsHostname" | "managers"> & {
  readonly publishAddresses: PublishAddresses | undefined;
  readonly device?: NodeConfig["device"] | undefined;
};

export class HostWatcher {
  readonly #options: HostWatcherOptions;
  #faults: readonly MachineFault[] = [];
  #isAddressGone = false;
  #followed: Followed;
  #saved: Followed | undefined;
  #timer: NodeJS.Timeout | undefined;
  #disk: DiskLevel = "enough";
  #mounts: MountReport = {};
  #hasBallast = false;
  #isClosed = false;
  #lastError = "";

  constructor(options: HostWatcherOptions) {
    this.#options = options;
    const { name, managers, followsHostname = name === os.hostname(), local } = options.config;
    const given = local ? name : optionOrDefault("--name", "");
    this.#followed = {
      name: given || (followsHostname ? os.hostname() : name),
      followsHostname: given === "" && followsHostname,
      managers,
      publishAddresses: options.config.publishAddresses,
    };
    this.#disk = this.#checkDisk();
  }

  /** The part of the node's description that can change. */
  describe(): Pick<NodeDescription, "hostname" | "diskFull" | "diskLow" | "diskReserve"> &
    MountReport {
    return {
      hostname: this.#followed.name,
      ...(this.#disk === "full" && { diskFull: true }),
      ...((this.#disk === "low" || this.#disk === "reserve") && { diskLow: true }),
      ...(this.#disk === "reserve" && { diskReserve: true }),
      ...this.#mounts,
    };
  }

  get diskLevel(): DiskLevel {
    return this.#disk;
  }

  faults(): readonly MachineFault[] {
    return this.#faults;
  }

  /** Call once the node listens. The next start looks for a new address only on this interface. */
  recordInterface(): void {
    this.#followed = { ...this.#followed, device: findDevice(this.#options.config) };
    this.#save();
  }

  /** `cannotWrite`: a write failed for lack of space. The free block count ignores quotas. */
  start(cannotWrite: () => boolean): void {
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#poll(cannotWrite())
        .catch((error: unknown) => this.#failed(error))
        .finally(() => this.start(cannotWrite));
    }, msUntilNextTick(HOST_POLL_MS)).unref();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  /** Takes the leader's list. DNS names stay, because they may follow a manager that moves. */
  setManagers(addresses: readonly string[]): void {
    const names = this.#followed.managers.filter((address) => isIP(parseHost(address) ?? "") === 0);
    this.#followed = { ...this.#followed, managers: [...new Set([...addresses, ...names])] };
    this.#saveSoon();
  }

  /** For a node that knows none of these managers. The agent reads them when it starts again. */
  replaceManagers(addresses: readonly string[]): void {
    this.setManagers(addresses);
    setTimeout(() => this.#options.moved(), RESTART_DELAY_MS);
  }

  setMounts(mounts: MountReport): void {
    this.#mounts = mounts;
    this.#options.changed();
  }

  setPublishAddresses(publishAddresses: PublishAddresses | undefined): void {
    if (isDeepStrictEqual(publishAddresses, this.#followed.publishAddresses)) return;
    this.#followed = { ...this.#followed, publishAddresses };
    if (!this.#options.config.local) this.#saveSoon();
  }

  async #poll(cannotWrite: boolean): Promise<void> {
    void makeRoom();
    this.#followSpace(cannotWrite);
    this.#followFaults();
    // The ballast may have been used while the disk was short.
    if (this.#disk === "full" || this.#disk === "reserve") this.#hasBallast = false;
    else if (!this.#hasBallast) this.#hasBallast = await restoreBallast();
    if (this.#options.config.local) return;
    this.#followHostname();
    if (this.#saved !== this.#followed) this.#saveSoon();
    await this.#followAddress();
  }

  async #followAddress(): Promise<void> {
    const { config, log, moved, explain } = this.#options;
    const isGone = await isAddressGone(getListenHost(config));
    const hasMoved = isGone && (await handleAddressChange(this.#options));
    if (this.#isClosed) return;
    if (hasMoved) return moved();
    if (isGone === this.#isAddressGone) return;
    this.#isAddressGone = isGone;
    explain(isGone ? logAddressWait(config, log) : undefined);
  }

  #followFaults(): void {
    const { findFaults, changed } = this.#options;
    const faults = findFaults();
    if (isDeepStrictEqual(faults, this.#faults)) return;
    this.#faults = faults;
    changed();
  }

  #followSpace(cannotWrite: boolean): void {
    const { log, changed } = this.#options;
    const measured = this.#checkDisk();
    const level = cannotWrite ? "full" : measured;
    if (level === this.#disk) return;
    this.#disk = level;
    if (level === "full") log.write("error", "the disk is full: this node takes no new tasks");
    else if (level !== "enough") log.write("warn", "the disk is nearly full");
    else log.write("info", "the disk has space again");
    changed();
  }

  #checkDisk(): DiskLevel {
    const { stateDir, metrics } = this.#options;
    const space = measureDiskSpace(stateDir);
    metrics.gauge("skein_disk_size_bytes", space.bytes);
    metrics.gauge("skein_disk_free_bytes", space.freeBytes);
    return rateDiskSpace(space, this.#disk);
  }

  #followHostname(): void {
    const { name: from, followsHostname } = this.#followed;
    const to = os.hostname();
    if (followsHostname !== true || to === from || to === "") return;
    this.#followed = { ...this.#followed, name: to };
    this.#options.log.write("info", "hostname changed", { from, to });
    this.#options.changed();
  }

  /** Others write `node.json` too, so it is replaced synchronously, once the disk has responded. */
  #saveSoon(): void {
    const { stateDir, config, log } = this.#options;
    writeInBackground("node.json", log, async () => {
      await tryWrite(stateDir);
      if (config.local) this.#saveLocalManagers();
      else this.#save();
    });
  }

  #save(): void {
    if (this.#isClosed || this.#options.config.local || this.#saved === this.#followed) return;
    const config = readNodeConfigFile(this.#options.stateDir);
    if (config === undefined) return;
    // JSON leaves out the fields that are undefined.
    const next: NodeConfig = JSON.parse(JSON.stringify({ ...config, ...this.#followed }));
    try {
      if (!isDeepStrictEqual(next, config)) writeNodeConfig(this.#options.stateDir, next);
      this.#saved = this.#followed;
    } catch (error) {
      this.#failed(error);
    }
  }

  /** The launcher owns the rest of a local node's file, so the node writes it only for a change. */
  #saveLocalManagers(): void {
    const { managers } = this.#followed;
    const config = readNodeConfigFile(this.#options.stateDir);
    if (config === undefined || isDeepStrictEqual(new Set(config.managers), new Set(managers)))
      return;

    try {
      writeNodeConfig(this.#options.stateDir, { ...config, managers });
    } catch (error) {
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    if (String(error) === this.#lastError) return;
    this.#lastError = String(error);
    this.#options.log.write("warn", "host check failed", { error: this.#lastError });
  }
}

/** A node checks its machine's address, hostname and free space this often. */
export const HOST_POLL_MS = 1000;

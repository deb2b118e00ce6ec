/**
 * Tells the worker's two listeners, the control port and the data port, which nodes were removed or
 * are workers, and where each node can be dialled.
 *
 * Removals come from the leader's notice. Roles come from the members table, which also spreads by
 * gossip. Both are saved as they change, so a worker that restarts without a leader still applies
 * them from its first connection on.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import { tryParseJson } from "@skein/common/json";
import { decodeWith, strings } from "@skein/common/schema";
import { saveFile } from "@skein/common/system/fs/background-writes";
import type { TlsNetwork } from "@skein/common/system/link/tls-network";
import type { MemberInfo } from "@skein/gossip/protocol";
import * as v from "valibot";
import type { MessageToDataPlaneHost } from "../dataplane/protocol.ts";

const FILE = "deny-list.json";
const savedSchema = v.object({ removed: strings, demoted: strings });

export interface PeerAccessDeps {
  /** The node's identity directory, which is deleted when the node leaves its cluster. */
  readonly directory: string;
  readonly network: Pick<TlsNetwork, "setDenyList">;
  readonly dataPlane: { post(message: MessageToDataPlaneHost): void };
  readonly log: Log;
}

export class PeerAccess {
  readonly #deps: PeerAccessDeps;
  #removed: readonly string[] = [];
  #demoted: readonly string[] = [];
  #members: ReadonlyMap<string, MemberInfo> = new Map();

  constructor(deps: PeerAccessDeps) {
    this.#deps = deps;
    if (this.#load()) this.#apply();
  }

  /** A node's control address. */
  readonly addressOf = (nodeId: string): string | undefined => this.#members.get(nodeId)?.address;

  isRemoved(nodeId: string): boolean {
    return this.#removed.includes(nodeId);
  }

  setRemoved(removed: readonly string[]): void {
    if (removed.join() === this.#removed.join()) return;
    this.#removed = removed;
    this.#apply();
    this.#save();
  }

  /** The cached table is written with a delay, so it may be older than the saved demotions. */
  setMembers(members: ReadonlyMap<string, MemberInfo>, isCached: boolean): void {
    const before = this.#members;
    const wasDemoted = new Set(this.#demoted);
    const workers = [...members].filter(([, { role }]) => role === "worker").map(([id]) => id);
    this.#members = members;
    this.#demoted = isCached ? [...new Set([...wasDemoted, ...workers])] : workers;
    this.#apply();
    if (isCached) return;
    // A node that joins as a worker has no manager's certificate, and is not worth a write.
    const isRoleChanged = [...members].some(([id, { role }]) =>
      role === "manager" ? wasDemoted.has(id) : before.get(id)?.role === "manager",
    );
    if (isRoleChanged || before.size === 0) this.#save();
  }

  #apply(): void {
    const { network, dataPlane } = this.#deps;
    const [removed, demoted] = [this.#removed, this.#demoted];
    network.setDenyList({ removed: new Set(removed), demoted: new Set(demoted) });
    const addresses = Array.from(this.#members, ([id, { address }]) => [id, address] as const);
    dataPlane.post({ kind: "peers", removed, demoted, addresses });
  }

  #load(): boolean {
    const { directory, log } = this.#deps;
    try {
      const text = readFileSync(join(directory, FILE), "utf8");
      const saved = decodeWith(savedSchema, tryParseJson(text));
      if (!saved.ok) throw new Error(saved.error.reason);
      this.#removed = saved.value.removed;
      this.#demoted = saved.value.demoted;
      return true;
    } catch (error) {
      const isMissing = error instanceof Error && "code" in error && error.code === "ENOENT";
      if (!isMissing)
        log.write("warn", "cannot read the deny list", { error: errorMessage(error) });
      return false;
    }
  }

  /** On a full disk the lists still apply until this process ends. */
  #save(): void {
    const { directory, log } = this.#deps;
    const saved = { removed: this.#removed, demoted: this.#demoted };
    saveFile(join(directory, FILE), JSON.stringify(saved), log);
  }
}

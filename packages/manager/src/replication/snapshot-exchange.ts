/** Connects the transfer of snapshots with the disk, Raft and the store, in both directions. */
import type { StateMachineDriver } from "@skein/common/host/driver";
import type { RaftId, Term } from "@skein/common/ids";
import type { RaftEffect, RaftInput, SnapshotMeta } from "@skein/raft/protocol";
import type { ManagerDeps } from "./dependencies.ts";
import { type ReceivedSnapshot, SnapshotTransfers } from "./snapshot-transfer.ts";
import type { StoreStateMachine } from "./state-machine.ts";

export class SnapshotExchange {
  readonly transfers: SnapshotTransfers;
  readonly #deps: ManagerDeps;
  readonly #state: StoreStateMachine;
  readonly #driver: StateMachineDriver<RaftInput, RaftEffect>;
  #arrived: ReceivedSnapshot | undefined;
  #closed = false;

  constructor(
    deps: ManagerDeps,
    state: StoreStateMachine,
    driver: StateMachineDriver<RaftInput, RaftEffect>,
  ) {
    this.#deps = deps;
    this.#state = state;
    this.#driver = driver;
    this.transfers = new SnapshotTransfers({
      ...deps,
      self: deps.raftId,
      chunkBytes: deps.snapshotChunkBytes,
      arrived: (snapshot, stored) => this.#store(snapshot, stored),
    });
  }

  send(to: RaftId, term: Term, address: string | undefined): void {
    const { storage, log } = this.#deps;
    const delivered = (ok: boolean): void =>
      this.#driver.submit({ kind: "snapshot-sent", to, delivered: ok });
    storage.readSnapshot((result) => {
      if (this.#closed) return;
      if (!result.ok) {
        log.write("error", "Raft snapshot not readable", { reason: result.error.message });
        delivered(false);
        return;
      }
      const { meta, state } = result.value;
      this.transfers.send(to, { term, meta, state }, delivered, address);
    });
  }

  /** Saves the snapshot before telling Raft, so an install never finds the snapshot missing. */
  #store(snapshot: ReceivedSnapshot, stored: (ok: boolean) => void): void {
    const { meta, term, from, state } = snapshot;
    if (meta.index <= this.#state.applied) {
      stored(true);
      this.#driver.submit({ kind: "snapshot-received", from, term, meta });
      return;
    }
    this.#deps.storage.saveSnapshot(meta, state, (error) => {
      stored(error === undefined);
      // If the log failed, its own fatal callback stops the process.
      if (this.#closed || error !== undefined) return;
      this.#arrived = snapshot;
      this.#driver.submit({ kind: "snapshot-received", from, term, meta });
    });
  }

  install(meta: SnapshotMeta): void {
    const arrived = this.#arrived;
    if (arrived === undefined || arrived.meta.index !== meta.index) {
      this.#deps.fatal(`snapshot ${meta.index} is to be installed but did not arrive`);
      return;
    }
    this.#arrived = undefined;
    this.#state.replace(meta, arrived.state);
  }

  close(): void {
    this.#closed = true;
  }
}

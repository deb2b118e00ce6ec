/** Tells the driver which Raft effects to persist, to perform now, or to hold until durable. */
import type { EffectHost, EffectTiming } from "@skein/common/host/driver";
import type { RaftEffect, RaftInput } from "@skein/raft/protocol";
import type { PersistEffect, RaftStorage } from "@skein/raft/wal/raft-storage";
import type { DiskHealthMonitor } from "./disk-watch.ts";

export interface RaftHostOptions {
  readonly storage: RaftStorage;
  /** Notified when each log write begins and ends. */
  readonly watch?: Pick<DiskHealthMonitor, "writeBegan" | "writeEnded">;
  perform(effect: RaftEffect): void;
  fatal(reason: string): void;
}

export function createRaftHost(options: RaftHostOptions): EffectHost<RaftEffect, RaftInput> {
  const fatal = (error: string) => options.fatal(`the log cannot be written: ${error}`);
  options.storage.watchFailure(fatal);
  return {
    timing: getTiming,
    perform: (effect) => options.perform(effect),
    persist: (batch, done) => {
      options.watch?.writeBegan();
      options.storage.persist(batch.filter(isPersist), (error) => {
        options.watch?.writeEnded();
        // To Raft, a failed write hangs. An only manager can then go on reporting its status.
        if (error === undefined) done(undefined);
        else fatal(error);
      });
    },
    persisted: (upTo) => ({ kind: "persisted", upTo }),
  };
}

function isPersist(effect: RaftEffect): effect is PersistEffect {
  return effect.kind === "persist";
}

function getTiming(effect: RaftEffect): EffectTiming {
  if (effect.kind === "persist") return "persist";
  return effect.kind === "send" ? effect.timing : "now";
}

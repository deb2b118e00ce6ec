/** The jobs that work on standbys. */
import type { JobHandlers } from "../interfaces.ts";
import { discardCopies, type InstallDeps, installStandby } from "./install.ts";
import { type SendDeps, sendPatch } from "./send.ts";
import { explainFailure, type NodeStandbys } from "./standbys.ts";

export interface StandbyHandlerDeps extends SendDeps, InstallDeps {
  readonly standbys: NodeStandbys;
  /** Resolves when the node has tried to report its volumes to the leader. */
  readonly report: () => Promise<void>;
}

export function createStandbyHandlers(
  deps: StandbyHandlerDeps,
): Pick<JobHandlers, "capture" | "seal" | "install" | "discard"> {
  const { standbys, root, nodeName, report } = deps;
  const fail = (prefix: string) => (cause: unknown) => {
    throw new Error(`${prefix}${explainFailure(cause, root)}`, { cause });
  };
  const failOnStandby = fail(`the standby on ${nodeName}: `);
  return {
    capture: (job, context) => sendPatch(deps, job, context).catch(fail("")),
    seal: ({ standbyId, epoch }, { signal }) =>
      standbys.take(standbyId, signal, (one) => one.seal(epoch, signal)).catch(failOnStandby),
    install: async (job, { signal }) => {
      await standbys
        .take(job.standbyId, signal, (standby) => installStandby(deps, standby, job, signal))
        .catch(fail(`the copy on ${nodeName}: `));
      await report();
      return {};
    },
    discard: async ({ standbyId, volumes }, { signal }) => {
      await discardCopies(deps, volumes).catch(fail(`${nodeName}: `));
      if (standbyId !== undefined) {
        await standbys.take(standbyId, signal, async (standby) => {
          await standby.waitForReaders(signal);
          await standby.remove();
        });
      }
      if (volumes.length > 0) await report();
      return {};
    },
  };
}

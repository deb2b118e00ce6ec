/**
 * In a rehearsal, the node is confined: it treats every task and container like one on internal
 * networks. The leader says so before it assigns a task, and a file says so until the next leader.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import type { ConfinementMessage } from "../dataplane/protocol.ts";
import type { NodeContext } from "./context.ts";

export const CONFINEMENT_FILE = "confined";

/** Calls `apply` at once, and at every change. */
export function followConfinement(
  { stateDir, log, events, status }: NodeContext,
  apply: (message: ConfinementMessage) => void,
): void {
  const path = join(stateDir, CONFINEMENT_FILE);
  const set = (isConfined: boolean): void => {
    if (isConfined === status.isConfined) return;
    status.isConfined = isConfined;
    apply({ kind: "confinement", isConfined });
  };

  set(existsSync(path));
  events.on("trusted", ({ isConfined = false }) => {
    set(isConfined);
    try {
      if (!isConfined) rmSync(path, { force: true });
      else if (!existsSync(path)) replaceFile(path, "");
    } catch (error) {
      log.write("warn", "cannot save whether the cluster is a rehearsal", { error });
    }
  });
}

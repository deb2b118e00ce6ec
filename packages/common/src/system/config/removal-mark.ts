/** The mark of a removed manager. Leaving the cluster deletes it with the identity. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "../../error-message.ts";
import type { Log } from "../../io/log.ts";
import { replaceFile } from "../fs/replace-file.ts";

const markPath = (stateDir: string): string => join(stateDir, "identity", "removed");

export function isMarkedRemoved(stateDir: string): boolean {
  return existsSync(markPath(stateDir));
}

/** The file is empty, so that it fits on a full disk. Both processes may write it at once. */
export function markRemoved(stateDir: string, log: Log): void {
  const path = markPath(stateDir);
  try {
    replaceFile(path, "", `${path}.${process.pid}`);
  } catch (error) {
    log.write("error", "cannot record the removal", { error: errorMessage(error) });
  }
}

export function explainRemoval({ local }: { readonly local: boolean }): string {
  const remedy = local
    ? "To replace it, run: skein node promote NODE"
    : "To join again as a new node with its volumes, first run here: skein swarm leave --force";
  const cause = "this node was removed from the cluster, so its manager stays stopped";
  return `${cause}\nIts data is kept. ${remedy}`;
}

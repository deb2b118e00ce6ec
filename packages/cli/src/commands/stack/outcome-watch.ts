/** Decides how long a command waits for the cluster to record its deployment's outcome. */
import type { StackResponse } from "@skein/common/api/skein-responses";
import { mapAt, type YamlTree } from "@skein/compose/tree";

type Revision = StackResponse["Revisions"][number];

/** How the command's own wait for the rollouts ended. */
export type RolloutsEnd =
  | { readonly kind: "complete" }
  /** `key` names the service in the Compose file. */
  | { readonly kind: "failed"; readonly key: string }
  /** The service was changed or removed: by hand, by a later deployment, or by a rollback. */
  | { readonly kind: "changed"; readonly service: string }
  /** It timed out, or the cluster did not respond. */
  | { readonly kind: "stopped" };

/** `brief`: for an outcome that is about to be recorded. `full`: until the supervision ends. */
export type Patience = "none" | "brief" | "full";

export function decidePatience(stack: StackResponse, number: number, end: RolloutsEnd): Patience {
  const { Supervised, MayReturn } = stack;
  const own = findRevision(stack, number);
  if (own === undefined || isReplaced(stack, number)) return "none";

  const { Failure: failure } = own;
  if (failure?.undo) return Supervised ? "full" : "none";
  if (end.kind === "stopped") return "none";
  if (end.kind === "changed") return Supervised ? "full" : "none";

  if (!Supervised) {
    // A failed deployment that was left in place succeeds once its rollouts are complete.
    const mayRecover = end.kind === "complete" && failure !== undefined && failure.cause !== "site";
    return mayRecover ? "brief" : "none";
  }
  if (end.kind === "complete") return "full";

  // This failure starts no automatic rollback, and the other services' trials cannot change it.
  return MayReturn && readFailureAction(own, end.key) === "rollback" ? "full" : "brief";
}

export function findRevision({ Revisions }: StackResponse, number: number): Revision | undefined {
  return Revisions.find((revision) => revision.Number === number);
}

/** The cluster adds a revision for an automatic rollback, and one if it goes forward again. */
export function isReplaced(stack: StackResponse, number: number): boolean {
  const later = stack.Revisions.filter((row) => row.Number > number && row.Outcome !== "returned");
  return later.length > (findRevision(stack, number)?.Failure?.wentForward ? 1 : 0);
}

/** The service's spec cannot tell, because `pause` is its default. */
function readFailureAction({ Compose }: Revision, key: string): unknown {
  // The cast is safe: the value came from JSON.
  const service = mapAt(mapAt(Compose as YamlTree, "services"), key);
  return mapAt(mapAt(service, "deploy"), "update_config")["failure_action"] ?? "rollback";
}

/** A task that has everything it needs to start (prepare.ts). */
import type { RunSpec } from "./engine.ts";
import type { OpenNamespaces } from "./mounts/namespaces.ts";
import type { ResolvedProgram } from "./process/resolve.ts";
import type { TaskUser } from "./process/user.ts";

export interface PreparedTask {
  readonly kind: "prepared";
  /** The spec without its secrets and configs, which have been written by now. */
  readonly spec: Omit<RunSpec, "files">;
  readonly program: ResolvedProgram;
  readonly user: TaskUser | undefined;
  /** A command prefix that sets the task's groups and capabilities. */
  readonly rights: readonly string[] | undefined;
  /** Undefined if the task runs in the agent's namespaces. */
  readonly namespaces: OpenNamespaces | undefined;
  /** A container that starts as root and has no other user id to switch to. */
  readonly isStuckAsRoot?: boolean;
}

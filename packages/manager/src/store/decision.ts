/**
 * A decider is a controller's logic: a pure function from a view and the leader's time to commands.
 * Run again on the resulting state, it returns no commands. A property test checks this for each
 * decider.
 */
import type { NodeId, SessionId } from "@skein/common/ids";
import type { StoreTime } from "@skein/common/time";
import type { Command } from "./command.ts";
import type { ClusterView } from "./view.ts";

export interface ControllerDecision {
  readonly commands: readonly Command[];
  /** When to run the decider again even if nothing changes, on the same clock as `now`. */
  readonly again?: StoreTime;
}

/** The state in which the first leader found the cluster after all managers had been stopped. */
export interface ColdStart {
  readonly at: StoreTime;
  /** The last session of each node that was in use. A node has returned once it has another. */
  readonly sessions: ReadonlyMap<NodeId, SessionId | undefined>;
}

export interface ControllerContext {
  readonly view: ClusterView;
  /** The cluster's clock: the last committed command's time plus the time elapsed since. */
  readonly now: StoreTime;
  /** The leader's wall clock. It can jump, so a deadline uses `now` wherever it can. */
  readonly wall: number;
  /** Fresh ids for new tasks. */
  readonly newId: () => string;
  /** When this manager became the leader, on the same clock as `now`. */
  readonly leaderSince?: number;
  readonly coldStart?: ColdStart | undefined;
}

export type ControllerFunction = (context: ControllerContext) => ControllerDecision;

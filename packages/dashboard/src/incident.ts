/** What `skein replay --page` sends to the browser, in addition to the state at a step. */

export const STEP_MARKER_KINDS = [
  "failure",
  "election",
  "vote",
  "commit",
  "verdict",
  "task",
  "fault",
] as const;
/** What one can go to. A `failure` is the loss of a node, task or leader. A `fault` is a bug. */
export type StepMarkerKind = (typeof STEP_MARKER_KINDS)[number];

export interface DashboardIncident {
  readonly steps: number;
  /** The times of the first and the last step, in milliseconds since 1970. */
  readonly from: number;
  readonly until: number;
  /** Failures, elections, verdicts and faults on the timeline. `at` runs from 0 to 1. */
  readonly marks: readonly { readonly at: number; readonly kind: StepMarkerKind }[];
  /** The first faults. The lists below are cut short too. */
  readonly faults: readonly ReplayStepMarker[];
  /** What the incident does not hold. */
  readonly missing: readonly string[];
  /** Where this version does not do what was recorded. */
  readonly differences: readonly string[];
}

export interface ReplayStepMarker {
  readonly step: number;
  readonly kind: StepMarkerKind;
  /** A sentence: "manager-2 leads term 3". */
  readonly text: string;
}

export interface DashboardReplayStep {
  /** From 1, as in the terminal. */
  readonly number: number;
  readonly at: number;
  /** The machine that made the step: "raft of manager-1". */
  readonly who: string;
  /** Its input, such as "its timer fires". */
  readonly input: string;
  /** The newest stops of each kind up to this step, ascending. */
  readonly recent: readonly ReplayStepMarker[];
  /** The nearest step of each kind before and after this one, or null if there is none. */
  readonly around: readonly (readonly [
    StepMarkerKind,
    before: number | null,
    after: number | null,
  ])[];
  /** The names of managers whose Raft is not recorded at this step. */
  readonly unrecorded: readonly string[];
  /** If false, the state has no nodes, services and tasks because they are unknown. */
  readonly hasStore: boolean;
}

/** A step by its number, the last step up to a time, or the first step from a time on. */
export type ReplaySeekTarget =
  | { readonly step: number }
  | { readonly time: number; readonly after?: true };

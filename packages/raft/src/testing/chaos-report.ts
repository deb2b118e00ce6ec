/** Counts what happened in a chaos run, so a test can check that the run did real work. */
import type { ChangeCounts } from "./chaos-changes.ts";

export interface ChaosReport {
  /** A hash of the run's events. Equal seeds give equal hashes. */
  readonly trace: number;
  readonly steps: number;
  readonly committed: number;
  readonly term: number;
  readonly readsAnswered: number;
  readonly crashes: number;
  readonly snapshotsSent: number;
  /** Changes of the configuration that leaders appended, by kind, and those refused. */
  readonly changes: ChangeCounts;
}

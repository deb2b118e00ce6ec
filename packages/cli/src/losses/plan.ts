/** What `findLosses` knows about a change, and what it returns. */
import type { ApiServiceSpec } from "@skein/common/api/objects";
import type { ServiceRisk } from "@skein/common/api/skein-responses";
import { splitAssignment } from "@skein/common/dockerfile/instructions";
import type { SourceRecord } from "@skein/compose/source-record";
import type { YamlTree } from "@skein/compose/tree";
import type { LoadedStack } from "../stack/load.ts";
import type { FormerFiles } from "../stack/source.ts";

/** The names that `--accept` takes. */
export const LOSS_CASES = [
  "other-project",
  "empty-variable",
  "missing-services",
  "missing-flag",
  "lost-files",
  "empty-replica",
  "no-node",
] as const;
export type LossCase = (typeof LOSS_CASES)[number];

export interface Loss {
  readonly name: LossCase;
  /** What would be taken away. It never has the value of a variable. */
  readonly effect: string;
  /** The edit after which nothing is asked. */
  readonly remedy: string;
}

/** A command fills in the parts that it has. */
export interface ChangePlan {
  readonly stack?: StackChangePlan;
  readonly rerun?: { readonly before: ApiServiceSpec; readonly after: ApiServiceSpec };
  /** From the cluster's dry run. */
  readonly risks?: readonly ServiceRisk[] | undefined;
}

export interface StackChangePlan {
  readonly project: Pick<LoadedStack, "name" | "nameSource" | "tree" | "inputs" | "inactive">;
  readonly source: SourceRecord;
  /** The services that the stack has now. */
  readonly services: readonly ApiServiceSpec[];
  /** The tree of the last revision. A stack of Docker's CLI has none. */
  readonly last: YamlTree | undefined;
  /** Its record. Undefined if it was deployed without one. */
  readonly lastSource: SourceRecord | undefined;
  readonly formerFiles: FormerFiles;
}

export function readEnvironment({
  TaskTemplate,
}: ApiServiceSpec): ReadonlyMap<string, string | undefined> {
  return new Map((TaskTemplate?.ContainerSpec?.Env ?? []).map(splitAssignment));
}

/** Reads the files that describe standalone containers and networks, and reports damaged ones. */
import { readFileSync } from "node:fs";
import { type MachineFault, RECORDS_CHECK } from "@skein/common/model/machine-fault";
import { decodeJson } from "@skein/common/schema";
import type * as v from "valibot";

/** Undefined if the file cannot be read or decoded. A later release may have written it. */
export function readRecordFile<S extends v.GenericSchema>(schema: S, path: string) {
  try {
    return decodeJson(schema, readFileSync(path, "utf8"));
  } catch {
    return undefined;
  }
}

const REPAIR = "Repair or restore the file in the node's state directory, and restart the node.";

export const UNREADABLE_NETWORKS: MachineFault = {
  check: RECORDS_CHECK,
  problem: "networks.json is unreadable, so the node's own bridge networks are missing",
  remedy: `${REPAIR} To recreate the networks, rename the file instead.`,
};

export function describeUnreadableContainers([
  first,
  ...more
]: readonly string[]): readonly MachineFault[] {
  if (first === undefined) return [];
  const others = more.length === 0 ? "" : ` (and ${more.length} more)`;
  const file = `containers/${first}.json${others}`;
  const problem = `${file} is unreadable, so its container is not listed; its files are kept`;
  const remedy = `${REPAIR} To give up the container, move the file elsewhere instead.`;
  return [{ check: RECORDS_CHECK, problem, remedy }];
}

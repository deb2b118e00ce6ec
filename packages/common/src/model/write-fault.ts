/** A node that cannot write to its state directory reports that as a fault in its description. */
import type { MachineFault } from "./machine-fault.ts";
import type { NodeDescription } from "./node.ts";

export const WRITES_CHECK = "writes";

export function findWriteFault({ faults }: NodeDescription): MachineFault | undefined {
  return faults?.find(({ check }) => check === WRITES_CHECK);
}

/** `error` is that of a write. Without one, the write hangs. */
export function describeWriteFault(error?: string): MachineFault {
  const failure = error?.includes("EROFS") ? "is read-only" : `fails (${error?.slice(0, 200)})`;
  return {
    check: WRITES_CHECK,
    problem: `its disk ${error === undefined ? "hangs" : failure}, so it starts no tasks`,
    remedy:
      "No skein command repairs a disk: see the kernel's log there (dmesg). " +
      "The node resumes by itself once writes complete.",
  };
}

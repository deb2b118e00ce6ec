/** The id of this boot. With a pid and a start time, it identifies one process. */
import { readFileSync } from "node:fs";

/**
 * macOS and older versions of gVisor have no boot id. On macOS start times are dates, so they
 * differ between boots anyway.
 */
const NO_BOOT_ID = "any";

export function readBootId(path = "/proc/sys/kernel/random/boot_id"): string {
  try {
    return readFileSync(path, "utf8").trim();
  } catch (error) {
    // Any other error may pass, and a changed id would make living processes look dead.
    if (Reflect.get(Object(error), "code") === "ENOENT") return NO_BOOT_ID;
    throw error;
  }
}

/** Undefined on a system that has no boot id. */
export function findBootId(): string | undefined {
  const bootId = readBootId();
  return bootId === NO_BOOT_ID ? undefined : bootId;
}

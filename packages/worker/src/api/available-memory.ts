/** The memory that programs can still get, including what the kernel can reclaim for them. */
import { execFile } from "node:child_process";
import { freemem } from "node:os";

/** `vm_stat` takes milliseconds. */
const VM_STAT_TIMEOUT_MS = 2000;

/** On macOS `freemem` counts only unused pages, and the file cache leaves few of those. */
export async function readAvailableMemoryBytes(): Promise<number> {
  if (process.platform !== "darwin") return freemem();
  return new Promise((resolve) => {
    execFile("/usr/bin/vm_stat", { timeout: VM_STAT_TIMEOUT_MS }, (_error, out) =>
      resolve(parseAvailableMemoryBytes(out) ?? freemem()),
    );
  });
}

export function parseAvailableMemoryBytes(vmStat: string): number | undefined {
  const read = (label: string): number => Number(new RegExp(`${label} +(\\d+)`).exec(vmStat)?.[1]);
  const pages = read("Pages free:") + read("Pages purgeable:") + read("File-backed pages:");
  const bytes = pages * read("page size of");
  return Number.isNaN(bytes) ? undefined : bytes;
}

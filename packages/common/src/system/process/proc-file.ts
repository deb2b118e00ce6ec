/**
 * Reads files of /proc through one buffer. They report a size of 0, so `readFileSync` allocates at
 * least 16 KiB outside the heap for each. One scan of all processes would take tens of megabytes,
 * which the allocator does not give back to the system.
 */
import { closeSync, openSync, readlinkSync, readSync } from "node:fs";

const shared = Buffer.allocUnsafeSlow(64 * 1024);

/** The bytes are valid until the next read. Throws as `readFileSync` does. */
export function readProcFileShared(path: string): Buffer {
  const descriptor = openSync(path, "r");
  try {
    let buffer: Buffer = shared;
    let length = 0;
    for (;;) {
      if (length === buffer.length) buffer = Buffer.concat([buffer], 2 * length);
      const count = readSync(descriptor, buffer, length, buffer.length - length, null);
      if (count === 0) return buffer.subarray(0, length);
      length += count;
    }
  } finally {
    closeSync(descriptor);
  }
}

export function readProcText(path: string): string {
  return readProcFileShared(path).toString("latin1");
}

/** Returns "" on any error, as when the process has exited or belongs to another user. */
export function readProcOrEmpty(path: string, encoding: BufferEncoding = "latin1"): string {
  try {
    return readProcFileShared(path).toString(encoding);
  } catch {
    return "";
  }
}

/** Like `readProcOrEmpty`, for a short file that the kernel returns in one read, such as `stat`. */
export function readProcLine(path: string): string {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    return shared.toString("latin1", 0, readSync(descriptor, shared, 0, shared.length, null));
  } catch {
    return "";
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Yields whole lines, a few at a time, for a reader that may stop early. An error ends them. */
export function* readProcLines(path: string, readBytes: number): Generator<string> {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    for (let rest = ""; ; ) {
      const count = readSync(descriptor, shared, 0, readBytes, null);
      if (count === 0) return;
      const text = rest + shared.toString("latin1", 0, count);
      const end = text.lastIndexOf("\n") + 1;
      rest = text.slice(end);
      yield text.slice(0, end);
    }
  } catch {
    // The file does not exist, as without IPv6, or descriptors are short.
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Returns "" on any error. */
export function readProcLink(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return "";
  }
}

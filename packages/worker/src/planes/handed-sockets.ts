/**
 * Keeps the handles that came with the launcher's sockets. The data plane uses and closes their
 * descriptors. A handle that is closed or garbage-collected closes the same number again, which may
 * be another file by then. So a handle is closed only while its number is a placeholder of ours.
 */
import { closeSync, openSync } from "node:fs";

/** How often the handles of closed sockets are released. */
const HANDLE_RELEASE_MS = 60_000;
/** They are also released after this many new ones, since each handed connection leaves one. */
const HANDLES_PER_RELEASE = 1024;

/** Node's internal socket handle, which has no published type. */
export interface RawSocketHandle {
  readonly fd: number;
  close(): void;
}

export class HandedSockets {
  /** By descriptor. All but the newest handle of a number belong to closed sockets. */
  readonly #handles = new Map<number, RawSocketHandle[]>();
  #kept = 0;

  keep(handle: RawSocketHandle): void {
    const handles = this.#handles.get(handle.fd) ?? [];
    handles.push(handle);
    this.#handles.set(handle.fd, handles);
    this.#kept += 1;
    if (this.#kept === 1) setInterval(() => this.releaseClosed(), HANDLE_RELEASE_MS).unref();
    if (this.#kept % HANDLES_PER_RELEASE === 0) this.releaseClosed();
  }

  /** `open` returns the lowest free number, so it finds every free one up to the highest handle. */
  releaseClosed(): void {
    const highest = Math.max(-1, ...this.#handles.keys());
    const placeholders: number[] = [];
    try {
      for (let fd = -1; fd <= highest; ) {
        fd = openSync("/dev/null", "r");
        const handle = this.#take(fd);
        if (handle === undefined) placeholders.push(fd);
        else handle.close();
      }
    } catch {
      // Descriptors are short. The next call goes on.
    }
    for (const fd of placeholders) closeSync(fd);
  }

  #take(fd: number): RawSocketHandle | undefined {
    const handles = this.#handles.get(fd) ?? [];
    if (handles.length <= 1) this.#handles.delete(fd);
    return handles.shift();
  }
}

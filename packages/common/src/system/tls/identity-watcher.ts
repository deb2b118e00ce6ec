/**
 * Reloads a node's identity files when they change. The worker process renews them. The manager
 * process replaces a certificate that has expired.
 */
import { type Stats, statSync } from "node:fs";
import { join } from "node:path";
import { msUntilNextTick } from "../system-clock.ts";
import { type NodeIdentity, readNodeIdentity } from "./identity.ts";

/** How often a process checks whether its node's certificate was renewed: three stat calls. */
const IDENTITY_POLL_MS = 1000;

export interface IdentityWatcherOptions {
  readonly directory: string;
  readonly changed: (identity: NodeIdentity) => void;
}

export class IdentityWatcher {
  readonly #options: IdentityWatcherOptions;
  #timer: NodeJS.Timeout | undefined;
  #seen: string;

  constructor(options: IdentityWatcherOptions) {
    this.#options = options;
    this.#seen = this.#stamp();
    this.#arm();
  }

  close(): void {
    clearTimeout(this.#timer);
  }

  #arm(): void {
    this.#timer = setTimeout(() => {
      this.#arm();
      this.#poll();
    }, msUntilNextTick(IDENTITY_POLL_MS)).unref();
  }

  #poll(): void {
    const stamp = this.#stamp();
    if (stamp === this.#seen) return;
    const { directory, changed } = this.#options;
    const identity = readNodeIdentity(directory);
    // The files are being replaced. The next poll tries again.
    if (!identity.ok) return;
    this.#seen = stamp;
    changed(identity.value);
  }

  /** A fingerprint of the files. They are replaced by rename, so a change gives a new inode. */
  #stamp(): string {
    return ["node.crt", "ca.crt", "node.key"].map((name) => this.#fileStamp(name)).join(" ");
  }

  #fileStamp(name: string): string {
    try {
      const { ino, mtimeMs }: Stats = statSync(join(this.#options.directory, name));
      return `${ino}:${mtimeMs}`;
    } catch {
      return "none";
    }
  }
}

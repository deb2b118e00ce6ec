/**
 * The services' own error pages on this node. Each is also kept in a file, because a node that
 * starts without a manager serves its saved routes. No request waits for the disk.
 */
import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Log } from "@skein/common/io/log";
import type { ServingPlan } from "../../dataplane.ts";

/** A page arrives before the route that names it, so an unused one is kept for this long. */
const UNUSED_PAGE_MS = 60_000;
const SUFFIX = ".html";

interface Page {
  /** One character for each byte. */
  readonly text: string;
  unusedSince: number | undefined;
}

export class ErrorPages {
  readonly #directory: string;
  readonly #log: Log;
  /** By the name of their config. */
  readonly #pages = new Map<string, Page>();
  /** Undefined before the first table. */
  #used: ReadonlySet<string> | undefined;
  /** The files change in the order of the calls. */
  #disk: Promise<void> = Promise.resolve();

  constructor(directory: string, log: Log) {
    this.#directory = directory;
    this.#log = log;
    this.#enqueue(() => this.#load());
  }

  get(config: string): string | undefined {
    return this.#pages.get(config)?.text;
  }

  put(config: string, data: Uint8Array): void {
    const text = Buffer.from(data).toString("latin1");
    const isSaved = this.get(config) === text;
    this.#pages.set(config, { text, unusedSince: undefined });
    if (!isSaved) this.#enqueue(() => this.#save(config, text));
  }

  serve({ services }: Pick<ServingPlan, "services">): void {
    this.#used = new Set([...services.values()].flatMap(({ errorPage }) => errorPage ?? []));
  }

  /** Deletes the pages that no route has named for a while. */
  tick(now: number): void {
    if (this.#used === undefined) return;
    for (const [config, page] of this.#pages) {
      page.unusedSince = this.#used.has(config) ? undefined : (page.unusedSince ?? now);
      if (now - (page.unusedSince ?? now) < UNUSED_PAGE_MS) continue;
      this.#pages.delete(config);
      this.#enqueue(() => rm(this.#toPath(config), { force: true }));
    }
  }

  /** Resolves when the files match the calls so far. */
  settled(): Promise<void> {
    return this.#disk;
  }

  #enqueue(work: () => Promise<void>): void {
    this.#disk = this.#disk.then(work).catch((error: unknown) => {
      this.#log.write("warn", "cannot keep the error pages on disk", { error });
    });
  }

  async #load(): Promise<void> {
    // The directory appears with the first page.
    const files = await readdir(this.#directory).catch((): string[] => []);
    for (const file of files.filter((name) => name.endsWith(SUFFIX))) {
      const config = file.slice(0, -SUFFIX.length);
      const text = await readFile(this.#toPath(config), "latin1");
      // A page that a manager has sent meanwhile is newer.
      if (!this.#pages.has(config)) this.#pages.set(config, { text, unusedSince: undefined });
    }
  }

  async #save(config: string, text: string): Promise<void> {
    const temporary = `${this.#toPath(config)}.new`;
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    await writeFile(temporary, text, { encoding: "latin1", flush: true });
    await rename(temporary, this.#toPath(config));
  }

  #toPath(config: string): string {
    return join(this.#directory, `${config}${SUFFIX}`);
  }
}

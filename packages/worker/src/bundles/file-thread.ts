/**
 * Keeps the blocking calls for a large bundle off the node's event loop. The thread starts when it
 * is needed and ends when it is idle. A small bundle costs less than its start, and never uses it.
 */
import { Worker } from "node:worker_threads";
import { errorMessage } from "@skein/common/error-message";
import { fail, type Result } from "@skein/common/result";
import { type BundleDisk, FILE_JOBS } from "@skein/common/system/bundle/file-batches";

/** Entries of one operation that the event loop handles itself, in a few milliseconds. */
const INLINE_ENTRIES_MAX = 200;
/** Long enough for the tasks of an update, and for the next edit. */
const THREAD_IDLE_MS = 60_000;
/** The jobs make only short-lived garbage, for which V8 would otherwise take 48 MiB. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 12 };

export interface FileJob {
  readonly name: keyof BundleDisk;
  readonly args: readonly unknown[];
}

export type FileJobResult = Result<unknown, string>;

export class FileThread {
  readonly #program: URL | undefined;
  /** In the order of the thread's replies. */
  readonly #waiting: ((result: FileJobResult) => void)[] = [];
  #thread: Worker | undefined;
  #idle: NodeJS.Timeout | undefined;

  constructor(program?: URL) {
    this.#program = program;
  }

  /** For one operation on one bundle. */
  openDisk(): BundleDisk {
    let entries = 0;
    const isInline = ({ length }: readonly unknown[]): boolean => {
      entries += length;
      return entries <= INLINE_ENTRIES_MAX;
    };
    return {
      listBundleDirectory: (root) => {
        const few = FILE_JOBS.listBundleDirectory(root, INLINE_ENTRIES_MAX);
        return few.ok ? few : this.#run("listBundleDirectory", [root]);
      },
      stampBundlePaths: (...args) =>
        isInline(args[1])
          ? FILE_JOBS.stampBundlePaths(...args)
          : this.#run("stampBundlePaths", args),
      packBatch: (...args) =>
        isInline(args[1]) ? FILE_JOBS.packBatch(...args) : this.#run("packBatch", args),
      writeBatch: (...args) =>
        isInline(args[1]) ? FILE_JOBS.writeBatch(...args) : this.#run("writeBatch", args),
      sealEntries: (...args) =>
        isInline(args[1]) ? FILE_JOBS.sealEntries(...args) : this.#run("sealEntries", args),
    };
  }

  async #run<Name extends keyof BundleDisk>(
    name: Name,
    args: Parameters<BundleDisk[Name]>,
  ): Promise<Awaited<ReturnType<BundleDisk[Name]>>> {
    clearTimeout(this.#idle);
    this.#thread ??= this.#start();
    this.#thread.ref();
    // oxlint-disable-next-line unicorn/require-post-message-target-origin
    this.#thread.postMessage({ name, args } satisfies FileJob);

    const result = await new Promise<FileJobResult>((resolve) => this.#waiting.push(resolve));
    if (!result.ok) throw new Error(result.error);
    // The cast is safe: the thread has called the function of that name.
    return result.value as Awaited<ReturnType<BundleDisk[Name]>>;
  }

  #start(): Worker {
    const program = this.#program ?? new URL("./file-thread.mjs", import.meta.url);
    const thread = new Worker(program, { resourceLimits: RESOURCE_LIMITS });
    thread.on("message", (result: FileJobResult) => {
      if (this.#thread !== thread) return;
      this.#waiting.shift()?.(result);
      if (this.#waiting.length > 0) return;
      thread.unref();
      this.#idle = setTimeout(() => this.#end(thread, "it was idle"), THREAD_IDLE_MS).unref();
    });
    thread.on("error", (error) => this.#end(thread, errorMessage(error)));
    return thread;
  }

  #end(thread: Worker, reason: string): void {
    if (this.#thread !== thread) return;
    this.#thread = undefined;
    void thread.terminate();
    for (const resolve of this.#waiting.splice(0))
      resolve(fail(`the thread for its files ended: ${reason}`));
  }
}

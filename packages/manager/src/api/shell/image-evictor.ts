/** Frees a manager's disk of the images and bundles that deploys have left behind. */
import { errorMessage } from "@skein/common/error-message";
import type { Service } from "@skein/common/model/service";
import { type Evictable, listSources } from "../../store/evictable.ts";
import type { RowChange } from "../../store/view.ts";
import { DEPLOY_MS_MAX, listEvictable, type RunningImage } from "../unused-images.ts";
import type { ApiBackend } from "./backend.ts";
import { listRunningImages } from "./image-pruner.ts";

export class ImageEvictor {
  readonly #backend: ApiBackend;
  /** Oldest first. */
  readonly #deployedAt = new Map<string, number>();
  readonly #watch: { cancel(): void };
  #queue = Promise.resolve();

  constructor(backend: ApiBackend) {
    this.#backend = backend;
    this.#watch = backend.watch((changes) => {
      for (const change of changes) if (change.table === "service") this.#noteDeploy(change);
    });
  }

  close(): void {
    this.#watch.cancel();
  }

  #list(running: readonly RunningImage[]): readonly Evictable[] {
    const wall = this.#backend.wall();
    return listEvictable(this.#backend.view, { running, wall, deployedAt: this.#deployedAt });
  }

  /** Works on any manager, and never rejects. It waits for no transfer, so one may call it. */
  evict(isSatisfied: () => boolean): Promise<void> {
    this.#queue = this.#queue
      .then(() => this.#evict(isSatisfied))
      .catch((error: unknown) =>
        this.#backend.log.write("warn", "images were not evicted", { reason: errorMessage(error) }),
      );
    return this.#queue;
  }

  async #evict(isSatisfied: () => boolean): Promise<void> {
    const { bundles, images, config } = this.#backend;
    if (bundles === undefined || images === undefined || isSatisfied()) return;
    await bundles.deleteUnused();

    while (!isSatisfied() && this.#list([]).length > 0) {
      const { running, silent } = await listRunningImages(this.#backend);
      // A manager that does not respond may have a container of any image.
      const next = this.#list(running).find(({ bundle }) => bundle || silent === undefined);
      if (next === undefined && silent) throw new Error(`${silent} did not list its containers`);
      if (next === undefined) return;

      await images.change({ action: "evict", ...next, node: config.name });
      await bundles.deleteUnused();
    }
  }

  #noteDeploy({ before, after, at = 0 }: RowChange): void {
    // The table's name determines the row's type (store/view.ts).
    const [old, service] = [before, after] as readonly (Service | undefined)[];
    // While a removed service's tasks end, the next deploy may build its image again.
    if (old?.removed) return;
    const specs = [old?.spec, service?.spec, service?.held?.spec];
    for (const source of specs.flatMap((spec) => (spec ? listSources(spec.task) : []))) {
      this.#deployedAt.delete(source);
      this.#deployedAt.set(source, at);
    }

    for (const [source, deployedAt] of this.#deployedAt) {
      if (at - deployedAt < DEPLOY_MS_MAX) break;
      this.#deployedAt.delete(source);
    }
  }
}

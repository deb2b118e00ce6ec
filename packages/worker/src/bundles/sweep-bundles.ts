/** Periodically deletes the bundles that no task of this node has used for a while. */

import { listProcessBundles } from "@skein/common/bundle/reference";
import { parsePinnedImage } from "@skein/common/image/reference";
import type { Worker } from "../agent/worker.ts";
import type { NodeImageService } from "../images/node-images.ts";
import type { BundleCache } from "./bundle-cache.ts";

/** How often a node looks for unused bundles. */
const BUNDLE_SWEEP_MS = 60_000;

export function startBundleSweeper(
  cache: BundleCache,
  images: NodeImageService,
  worker: Worker,
): () => void {
  // Without a leader an ended task may start again, and then no manager may have its image.
  let tasks = () =>
    worker.tasks().filter((task) => !task.isTerminal() || task.desired() === "running");
  const used = () => tasks().flatMap((task) => task.assignment()?.spec.process ?? []);
  images.hold(() => used().flatMap(({ image }) => parsePinnedImage(image)?.digest ?? []));
  const bundles = () => used().flatMap(listProcessBundles);
  const sweep = () => cache.sweep(new Set(bundles().flatMap(({ digest }) => digest ?? [])));
  const timer = setInterval(sweep, BUNDLE_SWEEP_MS).unref();
  return () => {
    clearInterval(timer);
    tasks = () => [];
  };
}

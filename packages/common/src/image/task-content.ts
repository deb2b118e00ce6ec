/** What a node must fetch and unpack before it can start a task. */
import { parseBundleReference } from "../bundle/reference.ts";
import type { TaskSpec } from "../model/service.ts";
import { parsePinnedImage } from "./reference.ts";

/** A node keeps what it has prefetched for this long. The leader asks again while it needs it. */
export const PREFETCH_HOLD_MS = 120_000;

export interface TaskContent {
  /** The task runs in the bundle of a `program`, and mounts that of a `mount`. */
  readonly kind: "image" | "program" | "mount";
  readonly name: string;
  readonly digest: string;
}

export function listTaskContent({ process }: TaskSpec): readonly TaskContent[] {
  const { image, mounts = [] } = process;
  const mounted = mounts.filter(({ kind }) => kind === "image");
  return [
    { kind: "image", ...parsePinnedImage(image) },
    { kind: "program", ...parseBundleReference(image) },
    ...mounted.map(({ source }) => ({ kind: "mount", ...parseBundleReference(source) })),
  ].filter((content): content is TaskContent => content.digest !== undefined);
}

/** True if a node that runs `spec` has all that `next` needs. */
export function coversContent(spec: TaskSpec, next: TaskSpec): boolean {
  const digests = listTaskContent(spec).map(({ digest }) => digest);
  return listTaskContent(next).every(({ digest }) => digests.includes(digest));
}

export function describeContent({ kind, name }: TaskContent): string {
  return `${kind === "image" ? "image" : "bundle"} ${name}`;
}

/** The retired copy of an ended task's anonymous volume (docs/internals/volumes.md). */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";
import { splitLabelList } from "./labels/values.ts";
import { VOLUME_NAME_MAX } from "./volume.ts";

export const anonymousCopySchema = v.object({
  id: v.string(),
  /** "db.1" */
  task: v.string(),
  /** The service and the target: "db:/data". */
  mount: v.string(),
  retiredAt: v.number(),
  ranMs: v.number(),
  /** -1 if it could not be measured in time. */
  bytes: v.number(),
});
export type AnonymousCopy = Decoded<typeof anonymousCopySchema>;

/** Commands know the copies of "db:/data" as the volume "db.data". */
export function toVolumeName(mount: string): string {
  return mount.replaceAll(/[^\w-]+/g, ".").slice(0, VOLUME_NAME_MAX);
}

export function getMountPath(mount: string): string {
  return mount.slice(mount.indexOf("/"));
}

/** `label` is `skein.backup.uncovered`. It lists a bind's source, or a volume's target. */
export function isLossAccepted(label: string | undefined, mount: string): boolean {
  return label === "ignore" || splitLabelList(label).includes(getMountPath(mount));
}

export function describeRecovery(mount: string): string {
  return (
    "To get it back, find its ID with skein volume ls, and run: " +
    `skein volume promote ${toVolumeName(mount)} --copy ID`
  );
}

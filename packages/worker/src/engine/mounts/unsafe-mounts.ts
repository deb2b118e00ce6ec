/** Finds the mounts of a running task that lack `nodev` or `nosuid`. */
import { type MountEntry, readMounts } from "@skein/common/mount-table";

/** A mount point, and the options that it should have. */
export interface Remount {
  readonly target: string;
  readonly options: string;
}

/** The directory of a named or an anonymous volume. */
const VOLUME = /(\/_data|\/mounts\/volume-\w+)$/;
/** A container has only read-only mounts of the kernel's there. */
const SYSTEM = /^\/(proc|sys)\//;

/**
 * `task` and `node` are the texts of their /proc/PID/mountinfo. A container needs `nodev` on all
 * mounts except its /dev and those of the node's /dev. A plain process needs both on its volumes.
 */
export function findUnsafeMounts(
  task: string,
  node: string,
  isContainer: boolean,
): readonly Remount[] {
  const devices = [task, node].map(
    (text) => readMounts(text).findLast(({ target }) => target === "/dev")?.device,
  );
  const isCovered = ({ device, source, target, type }: MountEntry): boolean =>
    isContainer
      ? !devices.includes(device) && type !== "devpts" && !SYSTEM.test(target)
      : VOLUME.test(source);
  const needed = isContainer ? ["nodev"] : ["nosuid", "nodev"];
  // A remount by path reaches only the topmost mount.
  const topmost = new Map(readMounts(task).map((mount) => [mount.target, mount]));
  return [...topmost.values()]
    .filter(isCovered)
    .filter(({ options }) => !needed.every((option) => options.includes(option)))
    .map(({ target, options }) => ({ target, options: [...options, ...needed].join(",") }));
}

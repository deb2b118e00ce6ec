/** Finds the mounts of a running task that lack `nodev` or `nosuid`. */

/** A mount point, and the options that it should have. */
export interface Remount {
  readonly target: string;
  readonly options: string;
}

interface Mount {
  readonly device: string;
  readonly source: string;
  readonly target: string;
  readonly options: readonly string[];
  readonly type: string;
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
  const isCovered = ({ device, source, target, type }: Mount): boolean =>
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

/** The format is that of proc_pid_mountinfo(5). */
export function readMounts(text: string): readonly Mount[] {
  const lines = text.split("\n").filter((line) => line !== "");
  return lines.map((line) => {
    const [, , device = "", source = "", target = "", options = "", ...rest] = line.split(" ");
    return {
      device,
      source,
      target: target.replaceAll(/\\(\d{3})/g, (_, code) =>
        String.fromCharCode(Number(`0o${code}`)),
      ),
      options: options.split(","),
      type: rest[rest.indexOf("-") + 1] ?? "",
    };
  });
}

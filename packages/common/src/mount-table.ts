/** Parses /proc/PID/mountinfo. */

export interface MountEntry {
  readonly device: string;
  readonly source: string;
  readonly target: string;
  readonly options: readonly string[];
  readonly type: string;
  /** What was mounted, such as a device's path or a ZFS dataset. */
  readonly origin: string;
}

/** The format is that of proc_pid_mountinfo(5). */
export function readMounts(text: string): readonly MountEntry[] {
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
      origin: rest[rest.indexOf("-") + 2] ?? "",
    };
  });
}

/**
 * Names the store of free space behind a real path. A ZFS pool's datasets share one. So do Btrfs's
 * subvolumes, which have one device number here, although `stat` gives each its own.
 */
export function findStoragePool(text: string, path: string): string | undefined {
  const mount = readMounts(text)
    .filter(({ target }) => target === "/" || `${path}/`.startsWith(`${target}/`))
    .sort((a, b) => a.target.length - b.target.length)
    .at(-1);
  return mount?.type === "zfs" ? `zfs:${mount.origin.split("/")[0]}` : mount?.device;
}

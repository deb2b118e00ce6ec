/** Parses /proc/PID/mountinfo. */

export interface MountEntry {
  readonly device: string;
  readonly source: string;
  readonly target: string;
  readonly options: readonly string[];
  readonly type: string;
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
    };
  });
}

/** The service label that lists the sources of bind mounts that hold data, and so tie a task. */
import { fail, ok, type Result } from "../result.ts";

/** Paths in one label. Each may become a row of the store for every node. */
const LABELLED_BINDS_MAX = 100;

export function formatBindLabel(paths: readonly string[]): string {
  return paths.map((path) => path.replaceAll("%", "%25").replaceAll(",", "%2C")).join(",");
}

export function parseBindLabel(label: string): Result<readonly string[], string> {
  const paths = (label === "" ? [] : label.split(",")).map((entry) =>
    entry.replaceAll(/%(2C|25)/gi, (_, code) => (code === "25" ? "%" : ",")),
  );
  const invalid = paths.find((path) => !/^\/[^\n\0]*$/.test(path));
  if (invalid !== undefined) return fail(`it must list absolute paths, not "${invalid}"`);
  if (paths.length <= LABELLED_BINDS_MAX) return ok(paths);
  return fail(`it must list at most ${LABELLED_BINDS_MAX} paths`);
}

/** In the table of volumes, a bind source is named by its path. No volume's name has a slash. */
export function isBindName(name: string): boolean {
  return name.startsWith("/");
}

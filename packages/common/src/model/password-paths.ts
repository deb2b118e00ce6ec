/** The paths that a password or an allow list is for. The worker matches them in path-guard.ts. */

import { fail, ok, type Result } from "../result.ts";
import { PASSWORD_PATHS_MAX } from "./limits.ts";

/**
 * Patterns of other proxies, such as `/admin/.*` and `/users/:id`, do not fit. As plain text they
 * would match no request, and leave the path open.
 */
const PREFIX = /^(?=\/.{0,255}$)(?:\/(?:[\w.~@-]|%[\da-f]{2})+(?<!\.))*\/?\*?$/i;

/** The prefixes without a final `/` or `/*`. */
export function parsePasswordPaths(text: string): Result<string[], string> {
  const paths = text.split(",").map((path) => path.trim());
  if (paths.length <= PASSWORD_PATHS_MAX && paths.every((path) => PREFIX.test(path))) {
    return ok(paths.map((path) => path.replace(/\/\*?$/, "") || "/"));
  }
  return fail(
    `it must list at most ${PASSWORD_PATHS_MAX} path prefixes, such as "/admin,/metrics". ` +
      'A prefix may end in "*". Percent-encode other special characters',
  );
}

/** A prefix that is not at or below `rule`, the service's `skein.http.path`. */
export function findPathOutside(paths: readonly string[], rule = ""): string | undefined {
  const parent = `${rule.replace(/\/$/, "")}/`;
  return paths.find((path) => !`${path.replace("*", "")}/`.startsWith(parent));
}

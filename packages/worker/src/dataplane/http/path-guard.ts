/**
 * Routing compares a path as it was sent, but servers decode and normalize it. Two services may
 * run the same program, so `//admin` must not reach it through the one without authentication.
 */
import type { IngressOptions } from "@skein/common/model/ingress-options";
import {
  getHostName,
  matchRoutingRule,
  type RequestTarget,
} from "@skein/common/model/request-rules";

interface Rule {
  readonly options: IngressOptions;
}

/** The rules of one port, as a lenient server would read them. */
export class PathGuard {
  /** Protected rules come first, so that they win a tie. */
  readonly #normalized: readonly Rule[];
  /** The hosts that have a protected prefix. */
  readonly #hosts: readonly Rule[];

  constructor(rules: readonly Rule[]) {
    const guarded = rules.filter(getSecret);
    this.#normalized = [...guarded, ...rules.filter((rule) => !getSecret(rule))].map(
      ({ options }) => ({
        options: { ...options, ...(options.path && { path: normalizePath(options.path) }) },
      }),
    );
    this.#hosts = guarded.flatMap(({ options: { path, ...options } }) => (path ? { options } : []));
  }

  /** True if a server could read the request as one that needs other credentials than `matched`. */
  isAmbiguous(request: RequestTarget, matched: Rule): boolean {
    const host = decode(getHostName(request.host)).replace(/\.{1,16}$/, "");
    const normalized = { host, target: normalizePath(request.target) };
    const isOther = (rule: Rule): boolean => getSecret(rule) !== getSecret(matched);
    // Servers resolve dot segments at different steps, so these have no single normal form.
    if (DOT_SEGMENT.test(normalized.target)) {
      if (matchRoutingRule(this.#hosts.filter(isOther), normalized) !== undefined) return true;
    }
    const rule = matchRoutingRule(this.#normalized, normalized);
    return rule !== undefined && getSecret(rule) !== undefined && isOther(rule);
  }
}

function getSecret({ options }: Rule): string | undefined {
  return options.http?.basicAuth;
}

const DOT_SEGMENT = /\/\.\.?(?:[/?#]|$)/;

/** True if the path has `.` or `..` as a segment, in any spelling. */
export function hasDotSegment(target: string): boolean {
  return DOT_SEGMENT.test(normalizePath(target));
}

/** Decoded and in lower case, without the query, parameters (`;x=1`) and repeated slashes. */
function normalizePath(target: string): string {
  const [path = ""] = target.split("?", 1);
  return decode(path)
    .replaceAll(/[;#][^/\\]*/g, "")
    .replaceAll(/[/\\]+/g, "/");
}

/** Twice, because a proxy within the task may decode before the program does. */
function decode(text: string): string {
  return decodeOnce(decodeOnce(text)).toLowerCase();
}

function decodeOnce(text: string): string {
  return text.replaceAll(/%([0-9a-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

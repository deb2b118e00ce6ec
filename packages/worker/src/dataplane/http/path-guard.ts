/**
 * Routing compares a path as it was sent, but servers decode and normalize it. So a request is
 * checked if any common server could read its path as a protected one. Two services may run the
 * same program, so `//admin` must not reach it through the one without that check either.
 */

import { getRestrictedPaths, listRestrictions, restrictsAccess } from "@skein/common/model/access";
import type { HttpOptions } from "@skein/common/model/http-labels";
import type { IngressOptions } from "@skein/common/model/ingress-options";
import {
  getHostName,
  matchRoutingRule,
  type RequestTarget,
  stripQuery,
} from "@skein/common/model/request-rules";

interface Rule {
  readonly options: IngressOptions;
}

/** The normalized paths that a target may mean. Undefined if it may mean any path. */
type Readings = readonly string[] | undefined;

/** The rules of one port, as a lenient server would read them. */
export class PathGuard {
  /** Rules that protect more come first, so that they win a tie. */
  readonly #normalized: readonly Rule[];
  /** The hosts that have a protected prefix. */
  readonly #hosts: readonly Rule[];

  constructor(rules: readonly Rule[]) {
    this.#normalized = rules
      .toSorted((a, b) => rankOpenness(a) - rankOpenness(b))
      .map(({ options }) => ({
        options: { ...options, ...(options.path && { path: normalizePath(options.path) }) },
      }));
    this.#hosts = rules.flatMap(({ options: { path, ...options } }) =>
      restrictsAccess(options.http) && (path || hasPaths(options.http)) ? { options } : [],
    );
  }

  /** True if a server could read the request as one that needs other checks than `matched`. */
  isAmbiguous(request: RequestTarget, matched: Rule): boolean {
    const host = decodeOnce(decodeOnce(getHostName(request.host)))
      .toLowerCase()
      .replace(/\.{1,16}$/, "");
    const readings = listReadings(request.target);
    const { http } = matched.options;
    const isOther = (rule: Rule | undefined): boolean => {
      if (rule?.options.http === http) return false;
      const checks = describeChecks(rule?.options.http, readings);
      return checks !== undefined && checks !== describeChecks(http, readings);
    };
    if (readings === undefined) {
      if (matchRoutingRule(this.#hosts.filter(isOther), { host, target: "" })) return true;
    }
    return (readings ?? [normalizePath(request.target)]).some((target) =>
      isOther(matchRoutingRule(this.#normalized, { host, target })),
    );
  }
}

/** 0 if the rule restricts all its paths, 1 if it restricts some, and 2 if it restricts none. */
function rankOpenness({ options: { http } }: Rule): number {
  if (!restrictsAccess(http)) return 2;
  const unlistedPath: Readings = [];
  return describeChecks(http, unlistedPath) === undefined ? 1 : 0;
}

function hasPaths(http: HttpOptions | undefined): boolean {
  return listRestrictions(http).some((restriction) => getRestrictedPaths(http, restriction));
}

/** True if a server could read the target as one of `paths`. Without them, every target is. */
export function isOnPaths(paths: readonly string[] | undefined, target: string): boolean {
  return paths === undefined || isListed(paths, listReadings(target));
}

export function needsPassword(http: HttpOptions | undefined, target: string): boolean {
  return http?.basicAuth !== undefined && isOnPaths(http.basicAuthPaths, target);
}

/** The restrictions that apply, as a text to compare. */
function describeChecks(http: HttpOptions | undefined, readings: Readings): string | undefined {
  if (http === undefined) return undefined;
  const checks = listRestrictions(http)
    .filter((restriction) => isListed(getRestrictedPaths(http, restriction), readings))
    .map((restriction) => [restriction, http[restriction]]);
  return checks.length === 0 ? undefined : JSON.stringify(checks);
}

function isListed(paths: readonly string[] | undefined, readings: Readings): boolean {
  if (paths === undefined || readings === undefined) return true;
  return paths.some((prefix) => covers(prefix, readings));
}

/** `/admin` covers `/admin/x` and `/admin.json`. Only `/admin*` covers `/admins`. */
function covers(prefix: string, readings: readonly string[]): boolean {
  const stem = normalizePath(prefix.replace("*", "")).replace(/\/$/, "");
  const isWhole = (path: string): boolean => !/^[\p{L}\p{N}_-]/u.test(path.slice(stem.length));
  return readings.some((path) => path.startsWith(stem) && (prefix.endsWith("*") || isWhole(path)));
}

const DOT_SEGMENT = /\/\.\.?(?:[/?#]|$)/;
/** A URL parser takes `//x/admin` for the path `/admin` of the host `x`. */
const AUTHORITY = /^[/\\]{2,}[^/\\?]*/;
/** A parameter or an authority that ends at a backslash or encoded slash only for some servers. */
const UNCLEAR_END = /;[^/;]*(?:\\|%2f|%5c)|^[/\\]{2,}[^/\\]+\\/i;

function listReadings(target: string): Readings {
  const sent = stripQuery(target);
  const once = decodeOnce(sent);
  const twice = decodeOnce(once);
  const path = normalizeDecoded(twice);
  // Servers resolve these at different steps, so they have no single normal form.
  const isUnclear = [sent, once, twice].some((text) => UNCLEAR_END.test(text));
  if (isUnclear || DOT_SEGMENT.test(path)) return undefined;
  return AUTHORITY.test(sent) ? [path, normalizePath(sent.replace(AUTHORITY, ""))] : [path];
}

/** True if the path has `.` or `..` as a segment, in any spelling. */
export function hasDotSegment(target: string): boolean {
  return DOT_SEGMENT.test(normalizePath(target));
}

/** It decodes twice, because a proxy within the task may decode before the program does. */
function normalizePath(target: string): string {
  return normalizeDecoded(decodeOnce(decodeOnce(stripQuery(target))));
}

/** Spaces around a segment, and dots after a name. Each run has one start, for linear time. */
const PADDING = /(?<=\/)\s+|(?:(?<=[^.\s/])[.\s]+|(?<=\.)\s+)(?=\/|$)/g;

/** In lower case, without parameters (`;x=1`), backslashes, padding and repeated slashes. */
function normalizeDecoded(bytes: string): string {
  const text = /[\x80-\xff]/.test(bytes) ? Buffer.from(bytes, "latin1").toString() : bytes;
  // Java also takes the letters İ, ı and ſ for ASCII ones.
  return text
    .replaceAll("İ", "i")
    .toUpperCase()
    .toLowerCase()
    .replaceAll("\\", "/")
    .replaceAll(/[;#][^/]*/g, "")
    .replaceAll(PADDING, "")
    .replaceAll(/\/{2,}/g, "/");
}

function decodeOnce(text: string): string {
  if (!text.includes("%")) return text;
  return text.replaceAll(/%([0-9a-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

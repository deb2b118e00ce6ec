/**
 * Which routes restrict access, by the `restricts` of the table of labels. Whatever could let a
 * client past the ingress's checks must ask here, and not look for one label.
 */
import type { HttpOptions } from "./http-labels.ts";
import { INGRESS_LABELS } from "./labels/ingress.ts";

type Row = (typeof INGRESS_LABELS)[keyof typeof INGRESS_LABELS];

/** A field of `HttpOptions` that keeps some clients out. */
export type Restriction = Extract<Row, { restricts: string }>["restricts"];

const RESTRICTIONS: readonly Restriction[] = Object.values(INGRESS_LABELS).flatMap((row) =>
  "restricts" in row ? row.restricts : [],
);

export function listRestrictions(http: HttpOptions | undefined): readonly Restriction[] {
  return RESTRICTIONS.filter((field) => http?.[field] !== undefined);
}

/** The path prefixes that a restriction is for. Undefined if it is for all. */
export function getRestrictedPaths(
  http: HttpOptions | undefined,
  restriction: Restriction,
): readonly string[] | undefined {
  return http?.[`${restriction}Paths`];
}

export function restrictsAccess(http: HttpOptions | undefined): boolean {
  return http !== undefined && listRestrictions(http).length > 0;
}

/** True if connections that were admitted `before` must be checked again. */
export function mayRestrictMore(
  now: HttpOptions | undefined,
  before: HttpOptions | undefined,
): boolean {
  return restrictsAccess(now) && JSON.stringify(now) !== JSON.stringify(before);
}

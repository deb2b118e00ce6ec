/** Comparisons that several commands share. */
import { canonicalJson } from "@skein/common/wire/codec";

/** Whether two plain values have the same canonical JSON. It stops at the first difference. */
export function isDeepEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, at) => isDeepEqual(item, b[at]));
  }
  if (!isRecord(a) || !isRecord(b)) return canonicalJson(a) === canonicalJson(b);
  const keys = listDefinedKeys(a);
  return (
    keys.length === listDefinedKeys(b).length &&
    keys.every(
      (key) => Object.hasOwn(b, key) && b[key] !== undefined && isDeepEqual(a[key], b[key]),
    )
  );
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return false;
  return !Array.isArray(value) && !(value instanceof Uint8Array);
}

function listDefinedKeys(record: Readonly<Record<string, unknown>>): readonly string[] {
  return Object.keys(record).filter((key) => record[key] !== undefined);
}

/**
 * Whether an update that read `version` may write the spec, which requires that the spec is
 * unchanged since then. Status writes raise the row's version but cause no conflict. A version
 * higher than the row's is rejected.
 */
export function isSpecVersionCurrent(
  version: number,
  row: { readonly version: number; readonly specIndex: number },
): boolean {
  return row.specIndex <= version && version <= row.version;
}

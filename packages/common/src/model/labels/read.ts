/** Reads labels by the table. The readers are total: an invalid value counts as absent. */

import type { Feature } from "../features.ts";
import { LABELS, type LabelName, type LabelPlace, type LabelRow } from "./table.ts";
import type { LabelParser } from "./values.ts";

export type Labels = Readonly<Record<string, string>>;

type Table = typeof LABELS;
type Value<Name extends LabelName> = Table[Name] extends { parse: LabelParser<infer Parsed> }
  ? Parsed
  : never;
type Absent<Name extends LabelName> = Table[Name] extends { default: string } ? never : undefined;

export const LABEL_ROWS: ReadonlyMap<string, LabelRow> = new Map(Object.entries(LABELS));
const PREFIXES = [...LABEL_ROWS.keys()].filter((name) => name.endsWith("."));

export function findLabelRow(name: string): LabelRow | undefined {
  return LABEL_ROWS.get(name) ?? LABEL_ROWS.get(PREFIXES.find((it) => name.startsWith(it)) ?? "");
}

/** Undefined if the name means nothing there. A prefix may hold a name of another place. */
export function findLabelRowAt(name: string, place: LabelPlace): LabelRow | undefined {
  return [name, ...PREFIXES.filter((prefix) => name.startsWith(prefix))]
    .map((key) => LABEL_ROWS.get(key))
    .find((row) => row?.on === place || row?.alsoOn === place);
}

/** The value, or else the default. */
export function readLabel<Name extends LabelName>(
  labels: Labels,
  name: Name,
): Value<Name> | Absent<Name> {
  return readSetLabel(labels, name) ?? getLabelDefault(name);
}

/** The value, without a default. */
export function readSetLabel<Name extends LabelName>(
  labels: Labels,
  name: Name,
): Value<Name> | undefined {
  return parseValue(name, labels[name]) as Value<Name> | undefined;
}

export function getLabelDefault<Name extends LabelName>(name: Name): Value<Name> | Absent<Name> {
  return parseValue(name, findLabelRow(name)?.default) as Value<Name> | Absent<Name>;
}

export function isLabelOn(labels: Labels, name: string): boolean {
  return name in labels && labels[name] !== findLabelRow(name)?.off;
}

/** The callers' casts are safe, because the name determines the parser. */
function parseValue(name: string, text: string | undefined): unknown {
  const parsed = text === undefined ? undefined : findLabelRow(name)?.parse?.(text);
  return parsed?.ok ? parsed.value : undefined;
}

/** Why the label's stored value is invalid, if it is. */
export function findValueError(labels: Labels, name: string): string | undefined {
  const text = labels[name];
  const { parse, off, flag, secrets } = findLabelRow(name) ?? {};
  const parsed = text === undefined || text === off ? undefined : parse?.(text);
  if (parsed?.ok !== false) return undefined;
  // Other proxies take password hashes in such a label.
  const shown = secrets ? "" : `=${JSON.stringify(text?.slice(0, 100))}`;
  return `invalid ${flag ?? `label ${name}${shown}`}: ${parsed.error}`;
}

/** Inspect still shows what the client sent. */
export function toStoredLabels(sent: Labels | undefined, place: LabelPlace): Labels {
  const stored = Object.entries(sent ?? {}).map(([name, text]) => {
    const row = findLabelRow(name);
    return [name, row?.on === place && row.store ? row.store(text) : text];
  });
  return Object.fromEntries(stored);
}

/** The labels that every manager must support, each with its feature. */
export function listLabelFeatures(
  labels: Labels,
  place: LabelPlace,
): readonly { readonly name: string; readonly feature: Feature }[] {
  return Object.entries(labels).flatMap(([name, text]) => {
    const row = findLabelRow(name);
    return row?.on === place && row.needs && text !== row.off ? { name, feature: row.needs } : [];
  });
}

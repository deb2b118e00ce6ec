/** Reads labels by the table. The readers are total: an invalid value counts as absent. */

import { splitSchedule } from "../../cron-zone.ts";
import type { Feature } from "../features.ts";
import {
  findRowError,
  findRowFeature,
  type LabelPlace,
  type LabelRow,
  type Labels,
  parseRowValue,
  type RowValue,
  readRowValue,
  type ValueOrDefault,
} from "./row.ts";
import { LABELS, type LabelName } from "./table.ts";

type Table = typeof LABELS;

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
): ValueOrDefault<Table[Name]> {
  return readRowValue(LABELS[name], labels[name]);
}

/** The value, without a default. */
export function readSetLabel<Name extends LabelName>(
  labels: Labels,
  name: Name,
): RowValue<Table[Name]> | undefined {
  return parseRowValue(LABELS[name], labels[name]);
}

export function getLabelDefault<Name extends LabelName>(name: Name): ValueOrDefault<Table[Name]> {
  return readRowValue(LABELS[name]);
}

export function isLabelOn(labels: Labels, name: string): boolean {
  return name in labels && labels[name] !== findLabelRow(name)?.off;
}

export function findValueError(labels: Labels, name: string): string | undefined {
  return findRowError(findLabelRow(name), name, labels[name]);
}

/** The time zone that a label's schedule names. */
export function findLabelZone(name: string, text = ""): string | undefined {
  return findLabelRow(name)?.isSchedule ? splitSchedule(text).zone : undefined;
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
    const feature = findLabelZone(name, text) ? "timeZones" : findRowFeature(row, text);
    return row?.on === place && feature && text !== row.off ? { name, feature } : [];
  });
}

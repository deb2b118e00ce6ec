/** A row of the table of labels, and how it reads a value. */
import type { Feature } from "../features.ts";
import type { LabelParser } from "./values.ts";

export type Labels = Readonly<Record<string, string>>;

export type LabelPlace =
  | "service"
  | "container"
  | "node"
  | "cluster"
  | "volume"
  | "network"
  | "secret"
  | "config"
  | "log line";

export interface LabelRow {
  readonly on: LabelPlace;
  readonly alsoOn?: LabelPlace;
  /** It gets the stored form. Without it any text is valid. */
  readonly parse?: LabelParser<unknown>;
  /** Converts what a client sent to the form that nodes of every release read. */
  readonly store?: (text: string) => string;
  /** Absent if there is none, or if it depends on other settings. */
  readonly default?: string;
  /** The value that turns the setting off. It needs no feature, and protects nothing. */
  readonly off?: string;
  /** The label is refused until every manager has this feature. */
  readonly needs?: Feature;
  /** Like `needs`, for values that were added after the label. */
  readonly valueNeeds?: ReadonlyMap<string, Feature>;
  /** The label is accepted earlier, but has no effect until every manager has this feature. */
  readonly awaits?: Feature;
  /** The value may name a time zone, which needs the feature `timeZones` and must be known. */
  readonly isSchedule?: true;
  /** An invalid value gets a warning instead of an error, because releases have accepted it. */
  readonly isLenient?: true;
  /** The flag of `skein swarm update` that errors name. */
  readonly flag?: string;
  /** The value names secrets with these contents, separated by commas. */
  readonly secrets?: "certificate" | "passwords";
  /** The value names a config with these contents. */
  readonly configs?: "errorPage";
  /** A protection never ends without a warning, and a stack deployment keeps it. */
  readonly protects?:
    | "password"
    | "allow list"
    | "TLS"
    | "loopback ports"
    | "singleton"
    | "snapshots"
    | "placement";
  /** The label keeps some clients out. It names its field of `HttpOptions`: see access.ts. */
  readonly restricts?: string;
  /** The protection that this label only adjusts. */
  readonly partOf?: string;
  /** Each entry between commas is a protection of its own. */
  readonly isList?: true;
}

export type RowValue<Row> = Row extends { parse: LabelParser<infer Parsed> } ? Parsed : never;
export type ValueOrDefault<Row> =
  | RowValue<Row>
  | (Row extends { default: string } ? never : undefined);

/** Undefined if the text is absent or invalid. */
export function parseRowValue<Row extends LabelRow>(
  row: Row,
  text?: string,
): RowValue<Row> | undefined {
  const parsed = text === undefined ? undefined : row.parse?.(text);
  return parsed?.ok ? (parsed.value as RowValue<Row>) : undefined;
}

/** The cast is safe, because every default is valid. */
export function readRowValue<Row extends LabelRow>(row: Row, text?: string): ValueOrDefault<Row> {
  return (parseRowValue(row, text) ?? parseRowValue(row, row.default)) as ValueOrDefault<Row>;
}

/** The feature that every manager must have before the label can have this value. */
export function findRowFeature(row: LabelRow | undefined, text: string): Feature | undefined {
  return row?.needs ?? row?.valueNeeds?.get(text);
}

/** Why the label's stored value is invalid, if it is. */
export function findRowError(
  row: LabelRow | undefined,
  name: string,
  text?: string,
): string | undefined {
  const { parse, off, flag, secrets } = row ?? {};
  const parsed = text === undefined || text === off ? undefined : parse?.(text);
  if (parsed?.ok !== false) return undefined;
  // Other proxies take password hashes in such a label.
  const shown = secrets ? "" : `=${JSON.stringify(text?.slice(0, 100))}`;
  return `invalid ${flag ?? `label ${name}${shown}`}: ${parsed.error}`;
}

/** The kinds of flags that write into a service spec: one text, one number, a list, a map. */

import {
  formatPortAddressLabel,
  parsePortAddressLabel,
  readPortNumbers,
} from "@skein/common/model/port-address";
import { parseRawEnvFile } from "@skein/compose/env-file";
import { InvalidArgumentError, Option } from "commander";
import { listAt, textAt } from "../../../api/json-path.ts";
import { readTextFile } from "../../../read-text.ts";
import {
  collectValues,
  type PublishedPortSpec,
  parseCountFlag,
  parseDurationFlag,
  parsePublishFlag,
  splitKeyValue,
} from "../../shared/flag-parsers.ts";
import { ensureObjectAt, type SpecJson, stringsAt } from "../spec.ts";

/** Which command has the flag. */
export type SpecFlagScope = "create" | "update" | "both";

export interface SpecFlag {
  readonly use: SpecFlagScope;
  readonly option: Option;
  readonly write: (spec: SpecJson, value: unknown) => void;
}

/** Where a value goes: the object's path and the key in it. */
export interface SpecField {
  readonly path: readonly string[];
  readonly key: string;
}

export interface SpecFlagHelp {
  readonly use: SpecFlagScope;
  readonly flags: string;
  readonly help: string;
}

/** Describes the flags that add and remove the items of a list or map. */
export interface ListFlagHelp {
  readonly flags: string;
  /** One item, with its article: "a service label". */
  readonly help: string;
  readonly example?: string;
}

function describeAdd({ help, example }: ListFlagHelp): string {
  return example === undefined ? `Add ${help}` : `Add ${help}, such as ${example}`;
}

const NANOSECONDS = 1_000_000;

/** A flag with a custom parser. `write` receives the result of `read`. */
export function valueFlag<T>(
  { use, flags, help }: SpecFlagHelp,
  read: (text: string) => T,
  write: (spec: SpecJson, value: T) => void,
): SpecFlag {
  const option = new Option(flags, help).argParser(read);
  // Commander passes on what `read` returned, so the cast is safe.
  return { use, option, write: (spec, value) => write(spec, value as T) };
}

/** Sets the field at `path`, and creates the objects above it. */
function setField(spec: SpecJson, path: readonly string[], value: unknown): void {
  ensureObjectAt(spec, ...path.slice(0, -1))[path.at(-1) ?? ""] = value;
}

/** A flag that sets the field at `path` to the result of `read`. */
export function fieldFlag(
  flags: string,
  help: string,
  path: readonly string[],
  read: (text: string) => unknown = String,
): SpecFlag {
  return valueFlag({ use: "both", flags, help }, read, (spec, value) =>
    setField(spec, path, value),
  );
}

export function numberFlag(
  flags: string,
  help: string,
  path: readonly string[],
  read: (text: string) => number = parseCountFlag,
): SpecFlag {
  return fieldFlag(flags, help, path, read);
}

export function durationFlag(flags: string, help: string, path: readonly string[]): SpecFlag {
  return fieldFlag(flags, help, path, (text) => parseDurationFlag(text) * NANOSECONDS);
}

export function choiceFlag(
  flags: string,
  summary: string,
  choices: readonly string[],
  path: readonly string[],
): SpecFlag {
  const read = (value: string): string => {
    if (choices.includes(value)) return value;
    throw new InvalidArgumentError(`it must be one of ${choices.join(", ")}.`);
  };
  const help = `${summary}: ${choices.slice(0, -1).join(", ")} or ${choices.at(-1)}`;
  return fieldFlag(flags, help, path, read);
}

/** A flag that may be given several times. */
export function repeatableFlag(
  { use, flags, help }: SpecFlagHelp,
  write: (spec: SpecJson, args: readonly string[]) => void,
): SpecFlag {
  const option = new Option(flags, help).argParser(collectValues);
  // `collectValues` returns lists of strings.
  return { use, option, write: (spec, args) => write(spec, args as readonly string[]) };
}

/**
 * Flags for a list of strings, keyed by `getKey`: `--x` to create, `--x-add` and `--x-rm` later.
 */
export function stringListFlags(
  name: ListFlagHelp & { readonly value: string },
  field: SpecField & { readonly getKey: (item: string) => string },
): readonly SpecFlag[] {
  const bare = name.flags.replace(/^-\w, /, "");
  const add = (spec: SpecJson, args: readonly string[]): void => addToSpecList(spec, field, args);
  const remove = (spec: SpecJson, args: readonly string[]): void => {
    const keys = args.map(field.getKey);
    const remaining = stringsAt(spec, field.path, field.key).filter(
      (item) => !keys.includes(field.getKey(item)),
    );
    ensureObjectAt(spec, ...field.path)[field.key] = remaining;
  };
  const { value } = name;
  const help = describeAdd(name);
  return [
    repeatableFlag({ use: "create", flags: `${name.flags} <${value}>`, help }, add),
    repeatableFlag({ use: "update", flags: `${bare}-add <${value}>`, help }, add),
    repeatableFlag(
      { use: "update", flags: `${bare}-rm <${value}>`, help: `Remove ${name.help}` },
      remove,
    ),
  ];
}

/** Appends items. A later item replaces an earlier one with the same key. */
export function addToSpecList(
  spec: SpecJson,
  { path, key, getKey }: SpecField & { readonly getKey: (item: string) => string },
  items: readonly string[],
): void {
  const all = [...stringsAt(spec, path, key), ...items];
  ensureObjectAt(spec, ...path)[key] = [
    ...new Map(all.map((item) => [getKey(item), item])).values(),
  ];
}

/** Like `stringListFlags`, but for a map such as labels. */
export function mapFlags(name: ListFlagHelp, path: readonly string[]): readonly SpecFlag[] {
  const bare = name.flags.replace(/^-\w, /, "");
  const add = (spec: SpecJson, args: readonly string[]): void => {
    Object.assign(ensureObjectAt(spec, ...path), Object.fromEntries(args.map(splitKeyValue)));
  };
  const remove = (spec: SpecJson, keys: readonly string[]): void => {
    for (const key of keys) delete ensureObjectAt(spec, ...path)[key];
  };
  const help = describeAdd(name);
  return [
    repeatableFlag({ use: "create", flags: `${name.flags} <key=value>`, help }, add),
    repeatableFlag({ use: "update", flags: `${bare}-add <key=value>`, help }, add),
    repeatableFlag(
      { use: "update", flags: `${bare}-rm <key>`, help: `Remove ${name.help}` },
      remove,
    ),
  ];
}

/** A list of objects. `read` parses one object, and `name` is the path of its identifying field. */
export interface ObjectListField extends SpecField {
  readonly name: readonly string[];
  readonly read: (arg: string) => SpecJson;
}

/** A repeatable flag that adds objects. Each replaces an existing object with the same name. */
export function objectListFlag(
  { use, flags, help }: SpecFlagHelp,
  field: ObjectListField,
): SpecFlag {
  const option = new Option(flags, help).argParser(
    (arg: string, previous: readonly SpecJson[] = []) => [...previous, field.read(arg)],
  );
  return {
    use,
    option,
    write: (spec, value) => {
      // The parser above collects a list of objects.
      const given = value as readonly SpecJson[];
      const remaining = without(
        spec,
        field,
        given.map((item) => textAt(item, ...field.name)),
      );
      ensureObjectAt(spec, ...field.path)[field.key] = [...remaining, ...given];
    },
  };
}

/** Flags for a list of objects: `--x` to create, `--x-add` and `--x-rm` to update. */
export function objectListFlags(
  name: ListFlagHelp & { readonly value: string },
  field: ObjectListField,
): readonly SpecFlag[] {
  const { flags, value } = name;
  const removedBy = value.startsWith("spread=") ? value : field.name.at(-1)?.toLowerCase();
  const help = describeAdd(name);
  return [
    objectListFlag({ use: "create", flags: `${flags} <${value}>`, help }, field),
    objectListFlag({ use: "update", flags: `${flags}-add <${value}>`, help }, field),
    repeatableFlag(
      { use: "update", flags: `${flags}-rm <${removedBy}>`, help: `Remove ${name.help}` },
      (spec, args) => {
        // A placement preference is removed in the form it was added: "spread=node.labels.zone".
        const names = args.map((arg) => arg.replace(/^spread=/, ""));
        ensureObjectAt(spec, ...field.path)[field.key] = without(spec, field, names);
      },
    ),
  ];
}

function without(
  spec: SpecJson,
  { path, key, name }: ObjectListField,
  names: readonly string[],
): readonly unknown[] {
  return listAt(spec, ...path, key).filter((item) => !names.includes(textAt(item, ...name)));
}

/** A boolean flag: `--x`, and for updates also `--no-x`. */
export function booleanFlags(
  flags: string,
  help: string,
  path: readonly string[],
): readonly SpecFlag[] {
  const write = (spec: SpecJson, value: unknown): void => setField(spec, path, value);
  const bare = flags.replace(/^(-\w, )?--/, "");
  return [
    { use: "both", option: new Option(flags, help), write },
    { use: "update", option: new Option(`--no-${bare}`, `Turn off --${bare}`), write },
  ];
}

export function publishFlag(text: SpecFlagHelp): SpecFlag {
  const option = new Option(text.flags, text.help).argParser(parsePublishFlag);
  return {
    use: text.use,
    option,
    write: (spec, value) => {
      // `parsePublishFlag` returns lists of ports.
      const given = value as readonly PublishedPortSpec[];
      replacePorts(
        spec,
        given.map((port) => port.TargetPort),
        given,
      );
    },
  };
}

/** Replaces the ports that lead to `targets`, and their entries in the label of addresses. */
export function replacePorts(
  spec: SpecJson,
  targets: readonly number[],
  given: readonly PublishedPortSpec[],
): void {
  const endpoint = ensureObjectAt(spec, "EndpointSpec");
  const remaining = getPublishedPorts(endpoint).filter(
    (port) => !targets.includes(port.TargetPort),
  );
  endpoint["Ports"] = [...remaining, ...given.map(({ HostIP: _address, ...port }) => port)];
  const added = given.flatMap((port) =>
    port.HostIP === undefined ? [] : [{ hostAddress: port.HostIP, ...readPortNumbers(port) }],
  );
  const text: unknown = Reflect.get(spec["Labels"] ?? {}, "skein.placement.ports");
  if (text === undefined && added.length === 0) return;
  const listed = parsePortAddressLabel(String(text ?? ""));
  // The manager refuses a label that does not parse.
  if (!listed.ok) return;
  const kept = listed.value.filter((port) => !targets.includes(port.targetPort));
  const labels = ensureObjectAt(spec, "Labels");
  if (kept.length + added.length === 0) Reflect.deleteProperty(labels, "skein.placement.ports");
  else labels["skein.placement.ports"] = formatPortAddressLabel([...kept, ...added]);
}

function getPublishedPorts(endpoint: SpecJson): readonly PublishedPortSpec[] {
  const found = endpoint["Ports"];
  // The cast is safe because callers read only `TargetPort`.
  return Array.isArray(found) ? (found as readonly PublishedPortSpec[]) : [];
}

/** `-e NAME` alone takes the caller's value, as in Docker. */
export function withValueFromEnv(variable: string): string {
  return variable.includes("=") ? variable : `${variable}=${process.env[variable] ?? ""}`;
}

export function getVariableName(variable: string): string {
  return splitKeyValue(variable)[0];
}

/** The variables of an env file. As in Docker, values are taken as they are. */
export function readEnvFileFlag(path: string): readonly string[] {
  const text = readTextFile(path);
  if (!text.ok) throw new InvalidArgumentError(`${text.error}.`);
  const variables = [...parseRawEnvFile(text.value)];
  return variables.map(([name, value]) =>
    withValueFromEnv(value === undefined ? name : `${name}=${value}`),
  );
}

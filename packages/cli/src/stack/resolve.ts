/**
 * Resolves a stack's last references to this machine: variables and labels from files, valueless
 * variables from the caller's environment, and the contents of configs and secrets. Any paths that
 * remain in the tree refer to the nodes.
 */
import { relative } from "node:path";
import { fail, ok, type Result } from "@skein/common/result";
import { parseEnvFile, parseRawEnvFile } from "@skein/compose/env-file";
import { ComposeDiagnostics, ComposeField } from "@skein/compose/findings";
import type { ComposeVariables, VariableUse } from "@skein/compose/interpolate";
import { pairsToMap } from "@skein/compose/merge-rules";
import type { ComposeDiagnostic, YamlMap, YamlTree } from "@skein/compose/tree";
import { isList, isMap, mapAt, scalarText } from "@skein/compose/tree";
import { CONFIG_BYTES_MAX } from "../limits.ts";
import { readBoundedFile, readTextFile } from "../read-text.ts";
import { type StackInput, toInputs } from "./inputs.ts";

export interface StackFileContent {
  readonly kind: "configs" | "secrets";
  readonly key: string;
  readonly data: Uint8Array;
}

export interface StackEnvironment {
  readonly variables: ComposeVariables;
  readonly directory: string;
}

export interface ResolvedStack {
  readonly tree: YamlTree;
  readonly contents: readonly StackFileContent[];
}

export function resolveStack(
  tree: YamlTree,
  env: StackEnvironment,
): Result<
  ResolvedStack & { readonly inputs: readonly StackInput[] },
  readonly ComposeDiagnostic[]
> {
  const inputs: StackInput[] = [];
  const findings = new ComposeDiagnostics();
  const top = new ComposeField(findings, "", tree);
  const services = Object.entries(mapAt(tree, "services")).map(([key, service]) => {
    const field = top.at("services").at(key);
    if (!isMap(service)) return [key, service] as const;
    const completed = completeService(field, service, env);
    for (const input of completed.inputs) inputs.push(input);
    return [key, completed.tree] as const;
  });
  const contents = (["configs", "secrets"] as const).flatMap((kind) =>
    Object.entries(mapAt(tree, kind)).flatMap(([key, file]): readonly StackFileContent[] => {
      const data = readContent(file, env.variables);
      const name = scalarText(isMap(file) ? file["environment"] : undefined);
      if (name)
        inputs.push(...toInputs([{ name, value: env.variables.get(name) }], `${kind}.${key}`));
      if (data === undefined) return [];
      if (data.ok) return [{ kind, key, data: data.value }];
      top.at(kind).at(key).reject(data.error);
      return [];
    }),
  );
  if (findings.errors.length > 0) return fail(findings.errors);
  const hasServices = isMap(tree) && Object.hasOwn(tree, "services");
  return ok({
    tree: hasServices ? { ...tree, services: Object.fromEntries(services) } : tree,
    contents,
    inputs,
  });
}

interface Completed {
  readonly tree: YamlTree;
  readonly inputs: readonly StackInput[];
}

/** Values in the Compose file override those from `env_file` and `label_file`. */
function completeService(field: ComposeField, service: YamlMap, env: StackEnvironment): Completed {
  const { environment: _own, env_file: _environments, label_file: _labels, ...rest } = service;
  const { tree: environment, inputs } = completeEnvironment(field, env);
  const labels = completeLabels(field, env);
  // By default a host program starts in the Compose file's directory, as it would by hand.
  const startsHere = isHostImage(scalarText(service["image"])) && !service["working_dir"];
  const tree = {
    ...rest,
    ...(startsHere ? { working_dir: env.directory } : {}),
    ...(isEmpty(environment) ? {} : { environment }),
    ...(isEmpty(labels) ? {} : { labels }),
  };
  return { tree, inputs };
}

/** True for `image: host`, which runs a program of the node itself, not of a bundle or an image. */
export function isHostImage(image: string | undefined): boolean {
  return image === "host" || image === "process";
}

function isEmpty(tree: YamlTree): boolean {
  return isMap(tree) && Object.keys(tree).length === 0;
}

function completeEnvironment(service: ComposeField, env: StackEnvironment): Completed {
  const { values, sources, files } = fromFiles(service.at("env_file"), env);
  const own = pairsToMap(service.at("environment").tree ?? {});
  // Anything but a map or a list of pairs is refused later, by `readComposeStack`.
  if (!isMap(own)) return { tree: own, inputs: [] };
  const tree = { ...values, ...fillFromEnvironment(Object.entries(own), env.variables) };

  const user = service.path;
  const take = (name: string, uses: readonly VariableUse[] = []): readonly StackInput[] => {
    const value = scalarText(tree[name]);
    return value ? toInputs(uses, user) : toInputs([{ name, value }], user, name);
  };
  const passed = Object.keys(own).filter((name) => own[name] === null);
  const filed = [...sources].filter(([name]) => !Object.hasOwn(own, name));
  const inputs = [
    ...passed.flatMap((name) => take(name)),
    ...filed.flatMap(([name, uses]) => take(name, uses)),
    ...files.map((file): StackInput => ({ kind: "env-file", ...file, user })),
  ];
  return { tree, inputs };
}

function completeLabels(service: ComposeField, env: StackEnvironment): YamlTree {
  const { values } = fromFiles(service.at("label_file"), env);
  const own = pairsToMap(service.at("labels").tree ?? {});
  return isMap(own) ? { ...values, ...own } : own;
}

interface FileValues {
  readonly values: YamlMap;
  /** Has every name in the files, also one that got no value. */
  readonly sources: ReadonlyMap<string, readonly VariableUse[]>;
  readonly files: readonly Pick<StackInput, "name" | "isBlank">[];
}

function fromFiles(field: ComposeField, { variables, directory }: StackEnvironment): FileValues {
  const values: Record<string, YamlTree> = {};
  const sources = new Map<string, readonly VariableUse[]>();
  const files: Pick<StackInput, "name" | "isBlank">[] = [];
  const known = { get: (name: string) => variables.get(name) ?? scalarText(values[name]) };
  for (const file of isList(field.tree) ? field.list() : [field]) {
    if (file.isAbsent) continue;
    const isLong = isMap(file.tree);
    if (isLong) file.onlyKeys(["path", "required", "format"], "an env file");
    const path = (isLong ? file.at("path") : file).text();
    const isRaw = isLong && file.at("format").oneOf(["raw"]) === "raw";
    const isRequired = !isLong || file.at("required").flag() !== false;
    if (path === undefined) {
      if (isLong) file.reject("must have a path");
      continue;
    }
    const name = relative(directory, path);
    const text = readTextFile(path);
    if (!text.ok) {
      files.push({ name, isBlank: true });
      if (isRequired || text.code !== "ENOENT") file.reject(text.error);
      continue;
    }
    const uses = new Map<string, readonly VariableUse[]>();
    const read = isRaw ? ok(parseRawEnvFile(text.value)) : parseEnvFile(text.value, known, uses);
    if (!read.ok) {
      file.reject(`${path}: ${read.error}`);
      continue;
    }
    Object.assign(values, fillFromEnvironment(read.value, variables));
    for (const key of read.value.keys()) sources.set(key, uses.get(key) ?? []);
    files.push({ name, isBlank: read.value.size === 0 });
  }
  return { values, sources, files };
}

/** A name without a value takes it from the environment, or is dropped if it is not set there. */
function fillFromEnvironment(
  pairs: Iterable<readonly [string, YamlTree | undefined]>,
  variables: ComposeVariables,
): YamlMap {
  const found: Record<string, YamlTree> = {};
  for (const [name, value] of pairs) {
    const known = value ?? variables.get(name);
    if (known !== undefined) found[name] = known;
  }
  return found;
}

function readContent(
  file: YamlTree,
  variables: ComposeVariables,
): Result<Uint8Array, string> | undefined {
  const text = (key: string): string | undefined => scalarText(isMap(file) ? file[key] : undefined);
  const path = text("file");
  const content = text("content");
  const name = text("environment");
  if (content !== undefined) return ok(Buffer.from(content));
  if (name !== undefined) {
    const value = variables.get(name);
    return value === undefined ? fail(`${name} is not set`) : ok(Buffer.from(value));
  }
  return path === undefined ? undefined : readBoundedFile(path, CONFIG_BYTES_MAX);
}

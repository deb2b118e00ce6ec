/**
 * Resolves a stack's last references to this machine: variables and labels from files, valueless
 * variables from the caller's environment, and the contents of configs and secrets. Any paths that
 * remain in the tree refer to the nodes.
 */
import { parseEnvFile, parseRawEnvFile } from "@skein/common/compose/env-file";
import { ComposeDiagnostics, ComposeField } from "@skein/common/compose/findings";
import type { ComposeVariables } from "@skein/common/compose/interpolate";
import { pairsToMap } from "@skein/common/compose/merge-rules";
import type { ComposeDiagnostic, YamlMap, YamlTree } from "@skein/common/compose/tree";
import { isList, isMap, mapAt, scalarText } from "@skein/common/compose/tree";
import { fail, ok, type Result } from "@skein/common/result";
import { CONFIG_BYTES_MAX } from "../limits.ts";
import { readBoundedFile, readTextFile } from "./read-text.ts";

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
): Result<ResolvedStack, readonly ComposeDiagnostic[]> {
  const findings = new ComposeDiagnostics();
  const top = new ComposeField(findings, "", tree);
  const services = Object.entries(mapAt(tree, "services")).map(([key, service]) => {
    const field = top.at("services").at(key);
    return [key, isMap(service) ? completeService(field, service, env) : service] as const;
  });
  const contents = (["configs", "secrets"] as const).flatMap((kind) =>
    Object.entries(mapAt(tree, kind)).flatMap(([key, file]): readonly StackFileContent[] => {
      const data = readContent(file, env.variables);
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
  });
}

/** Values in the Compose file override those from `env_file` and `label_file`. */
function completeService(field: ComposeField, service: YamlMap, env: StackEnvironment): YamlMap {
  const { environment: _own, env_file: _environments, label_file: _labels, ...rest } = service;
  const { variables } = env;
  const environment = completePairs(field, ["environment", "env_file"], variables);
  const labels = completePairs(field, ["labels", "label_file"], variables);
  // By default a host program starts in the Compose file's directory, as it would by hand.
  const startsHere = isHostImage(scalarText(service["image"])) && !service["working_dir"];
  return {
    ...rest,
    ...(startsHere ? { working_dir: env.directory } : {}),
    ...(isEmpty(environment) ? {} : { environment }),
    ...(isEmpty(labels) ? {} : { labels }),
  };
}

/** True for `image: host`, which runs a program of the node itself, not of a bundle or an image. */
export function isHostImage(image: string | undefined): boolean {
  return image === "host" || image === "process";
}

function isEmpty(tree: YamlTree): boolean {
  return isMap(tree) && Object.keys(tree).length === 0;
}

function completePairs(
  field: ComposeField,
  [key, filesKey]: readonly [string, string],
  variables: ComposeVariables,
): YamlTree {
  const found = fromFiles(field.at(filesKey), variables);
  const own = pairsToMap(field.at(key).tree ?? {});
  // Anything but a map or a list of pairs is refused later, by `readComposeStack`.
  if (!isMap(own)) return own;
  return {
    ...found,
    ...(key === "environment" ? fillFromEnvironment(Object.entries(own), variables) : own),
  };
}

function fromFiles(field: ComposeField, variables: ComposeVariables): YamlMap {
  const values: Record<string, YamlTree> = {};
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
    const text = readTextFile(path);
    if (!text.ok) {
      if (isRequired || text.code !== "ENOENT") file.reject(text.error);
      continue;
    }
    const read = isRaw ? ok(parseRawEnvFile(text.value)) : parseEnvFile(text.value, known);
    if (read.ok) Object.assign(values, fillFromEnvironment(read.value, variables));
    else file.reject(`${path}: ${read.error}`);
  }
  return values;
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

/**
 * Reads Compose files and the files that they refer to, and collects errors with their location.
 */
import { dirname, resolve } from "node:path";
import { parseEnvFile } from "@skein/compose/env-file";
import { type ComposeFileSource, resolveExtends } from "@skein/compose/extends";
import {
  type ComposeVariables,
  interpolateText,
  interpolateTree,
  type Substitution,
  type VariableUse,
} from "@skein/compose/interpolate";
import { mergeComposeFiles } from "@skein/compose/merge";
import type { ComposeDiagnostic, YamlTree } from "@skein/compose/tree";
import { isList, isMap, scalarText } from "@skein/compose/tree";
import { readTextFile } from "../read-text.ts";
import { listRelativeBinds, resolveComposePaths } from "./paths.ts";
import { parseYamlFile } from "./read-yaml.ts";
import type { YamlLineIndex } from "./yaml-lines.ts";

/** The deepest chain of Compose includes. A deeper one is taken for a cycle. */
const COMPOSE_INCLUDES_MAX = 16;

interface FileContext {
  readonly path: string;
  /** What the file's relative paths are relative to. */
  readonly directory: string;
  readonly variables: ComposeVariables;
  readonly depth: number;
}

interface EnvSource {
  /** If empty, `.env` is read if it exists. */
  readonly envFiles: readonly string[];
  readonly environment: ComposeVariables;
}

export class ComposeLoader {
  readonly errors: string[] = [];
  readonly substitutions: Substitution[] = [];
  /** By variable of a `.env`: the variables that its value was made of. */
  readonly variableSources = new Map<string, readonly VariableUse[]>();
  /** The sources of relative bind mounts. True if only `~` leads to one. */
  readonly relativeSources = new Map<string, boolean>();
  /** In the order in which they were read. */
  readonly #lines = new Map<string, YamlLineIndex>();
  readonly #texts: Map<string, ReturnType<typeof readTextFile>>;

  /** With `earlier`, it reads no file again. A pipe can be read only once. */
  constructor(earlier?: ComposeLoader) {
    this.#texts = new Map(earlier && earlier.#texts);
  }

  /** True if a Compose file that was read has this text. */
  mentions(word: string): boolean {
    return [...this.#lines.keys()].some((path) => {
      const text = this.#readText(path);
      return text.ok && text.value.includes(word);
    });
  }

  /** The caller's environment wins over files, later files over earlier ones. */
  variables({ envFiles, environment }: EnvSource, directory: string): ComposeVariables {
    const files = envFiles.length > 0 ? envFiles : [resolve(directory, ".env")];
    const values = new Map<string, string>();
    const known = { get: (name: string) => environment.get(name) ?? values.get(name) };
    for (const file of files) {
      const text = this.#readText(resolve(file));
      if (!text.ok) {
        // The default `.env` is optional. A file that was named must exist.
        const isAbsent = text.code === "ENOENT" || text.code === "EISDIR";
        if (envFiles.length > 0 || !isAbsent) this.errors.push(text.error);
        continue;
      }
      const read = parseEnvFile(text.value, known, this.variableSources);
      if (!read.ok) this.errors.push(`${file}: ${read.error}`);
      else for (const [name, value] of read.value) if (value !== undefined) values.set(name, value);
    }
    for (const [name, value] of environment) {
      if (values.get(name) !== value) this.variableSources.delete(name);
      values.set(name, value);
    }
    return values;
  }

  /** Merges included files first, so that the including file can override them. */
  file(at: FileContext): YamlTree {
    const tree = this.#read(at);
    const others = new Map<string, YamlTree>();
    const files: ComposeFileSource = {
      resolve: (path, from) => resolve(from === at.path ? at.directory : dirname(from), path),
      tree: (path, from) => {
        const other = files.resolve(path, from);
        const found = others.get(other);
        const read = found ?? this.#read({ ...at, path: other, directory: dirname(other) });
        others.set(other, read);
        return read;
      },
    };
    const merged = resolveExtends({ path: at.path, tree }, files);
    if (!merged.ok) this.#addErrors(at.path, merged.error);
    if (!merged.ok || !isMap(merged.value)) return {};
    const { include, ...own } = merged.value;
    return mergeComposeFiles(this.#included(include, at), own);
  }

  /**
   * Prefixes a finding with `compose.yml:7: `, using the last file that best matches its key path.
   */
  formatFinding({ path, reason }: ComposeDiagnostic): string {
    let best = { where: "", depth: -1 };
    for (const [file, lines] of this.#lines) {
      const { line, depth } = lines.find(path);
      if (depth >= best.depth) best = { where: `${file}:${line}: `, depth };
    }
    return `${best.where}${path === "" ? "" : `${path}: `}${reason}`;
  }

  #included(include: YamlTree | undefined, at: FileContext): YamlTree {
    if (include === undefined || include === null) return {};
    if (at.depth >= COMPOSE_INCLUDES_MAX) {
      this.errors.push(
        `${at.path}: includes are nested deeper than ${COMPOSE_INCLUDES_MAX} levels`,
      );
      return {};
    }
    let tree: YamlTree = {};
    for (const item of isList(include) ? include : [include]) {
      const paths = isMap(item) ? item["path"] : item;
      const others = (isList(paths) ? paths : [paths]).map((path) => scalarText(path) ?? "");
      const [first = ""] = others.map((path) => resolve(at.directory, path));
      const given = isMap(item) ? scalarText(item["project_directory"]) : undefined;
      const directory = given === undefined ? dirname(first) : resolve(at.directory, given);
      const envFiles = listEnvFiles(item).map((file) => resolve(at.directory, file));
      const variables = this.variables({ envFiles, environment: at.variables }, directory);
      for (const path of others.map((other) => resolve(at.directory, other))) {
        const other = this.file({ path, directory, variables, depth: at.depth + 1 });
        tree = mergeComposeFiles(tree, other);
      }
    }
    return tree;
  }

  /** Several documents in one file are merged like separate files. */
  #read(at: FileContext): YamlTree {
    const text = this.#readText(at.path);
    if (!text.ok) {
      this.errors.push(text.error);
      return {};
    }
    const file = parseYamlFile(text.value);
    if (!file.ok) {
      this.errors.push(`${at.path}:${file.error}`);
      return {};
    }
    this.#lines.set(at.path, file.value.lines);
    let merged: YamlTree = {};
    for (const tree of file.value.trees) {
      const filled = interpolateTree(tree, at.variables);
      if (!filled.ok) {
        this.#addErrors(at.path, filled.error);
        // The error may end once COMPOSE_PROJECT_NAME has this name.
        const name = interpolateText((isMap(tree) && scalarText(tree["name"])) || "", at.variables);
        if (name.ok && name.value.value)
          merged = mergeComposeFiles(merged, { name: name.value.value });
        continue;
      }
      for (const found of filled.value.substitutions) this.substitutions.push(found);
      for (const { source, isInHome } of listRelativeBinds(filled.value.value, at.directory)) {
        this.relativeSources.set(source, isInHome && this.relativeSources.get(source) !== false);
      }
      merged = mergeComposeFiles(merged, resolveComposePaths(filled.value.value, at.directory));
    }
    return merged;
  }

  #readText(path: string): ReturnType<typeof readTextFile> {
    const text = this.#texts.get(path) ?? readTextFile(path);
    this.#texts.set(path, text);
    return text;
  }

  #addErrors(file: string, findings: readonly ComposeDiagnostic[]): void {
    for (const { path, reason } of findings) {
      const line = this.#lines.get(file)?.find(path).line ?? 1;
      this.errors.push(`${file}:${line}: ${path}: ${reason}`);
    }
  }
}

function listEnvFiles(include: YamlTree): readonly string[] {
  const files = isMap(include) ? include["env_file"] : undefined;
  if (files === undefined || files === null) return [];
  return (isList(files) ? files : [files]).map((file) => scalarText(file) ?? "");
}

/**
 * `extends`: a service that starts as a copy of a service in this or another file.
 *
 * Source: Compose specification, "extends". The caller supplies the files, by path.
 */
import { fail, ok, type Result } from "@skein/common/result";
import { mergeComposeServices } from "./merge.ts";
import type { ComposeDiagnostic, YamlMap, YamlTree } from "./tree.ts";
import { isMap, mapAt, scalarText } from "./tree.ts";

/** A longer chain is a cycle or a mistake. */
const CHAIN_MAX = 32;

export interface ComposeFileSource {
  /** The tree of the file that `from` refers to as `path`, or undefined if it was not read. */
  readonly tree: (path: string, from: string) => YamlTree | undefined;
  /** A canonical name for `path`, the same whichever file refers to it. */
  readonly resolve: (path: string, from: string) => string;
}

/** The services of `file`, each with what it extends merged in and its own `extends` gone. */
export function resolveExtends(
  file: { readonly path: string; readonly tree: YamlTree },
  files: ComposeFileSource,
): Result<YamlTree, readonly ComposeDiagnostic[]> {
  if (!isMap(file.tree)) return ok(file.tree);
  const errors: ComposeDiagnostic[] = [];
  const services: Record<string, YamlTree> = {};
  for (const [name, service] of Object.entries(mapAt(file.tree, "services"))) {
    const resolved = isMap(service)
      ? extendService({ ...file, name, chain: [] }, service, files)
      : ok(service);
    if (resolved.ok) services[name] = resolved.value;
    else errors.push({ path: `services.${name}.extends`, reason: resolved.error });
  }
  if (errors.length > 0) return fail(errors);
  return ok(Object.hasOwn(file.tree, "services") ? { ...file.tree, services } : file.tree);
}

interface ExtendsContext {
  readonly path: string;
  readonly tree: YamlTree;
  readonly name: string;
  /** `file#service` of each step so far. */
  readonly chain: readonly string[];
}

function extendService(
  at: ExtendsContext,
  service: YamlMap,
  files: ComposeFileSource,
): Result<YamlMap, string> {
  const { extends: base, ...own } = service;
  if (base === undefined || base === null) return ok(own);
  const name = isMap(base) ? scalarText(base["service"]) : scalarText(base);
  if (name === undefined) return fail("must name a service");
  const file = isMap(base) ? scalarText(base["file"]) : undefined;
  const path = file === undefined ? at.path : files.resolve(file, at.path);
  const tree = file === undefined ? at.tree : files.tree(file, at.path);
  if (tree === undefined) return fail(`the file ${file} cannot be read`);
  const step = `${path}#${name}`;
  const chain = [...at.chain, `${at.path}#${at.name}`];
  if (chain.includes(step) || chain.length > CHAIN_MAX) {
    const names = [...chain, step].map((link) => link.slice(link.lastIndexOf("#") + 1));
    return fail(`circular extends: ${names.join(" -> ")}`);
  }
  const found = mapAt(tree, "services")[name];
  if (!isMap(found))
    return fail(`service ${name} not found${file === undefined ? "" : ` in ${file}`}`);
  const resolved = extendService({ path, tree, name, chain }, found, files);
  if (!resolved.ok) return resolved;
  return ok(mergeComposeServices(resolved.value, own));
}

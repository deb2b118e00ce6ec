/**
 * Merge rules for the Compose keys that are not plain maps or lists, indexed by path. In a path,
 * `*` stands for the name of a service, network or volume.
 */
import { isList, isMap, scalarText, type YamlTree } from "./tree.ts";

export interface ComposeMergeRule {
  /** Returns true if the later value replaces the earlier one. */
  readonly replaces?: (base: YamlTree, over: YamlTree) => boolean;
  /** Normalises a key that has several spellings before it is merged. */
  readonly form?: (tree: YamlTree) => YamlTree;
  readonly isPairs?: true;
}

const REPLACED: ComposeMergeRule = { replaces: () => true };
const PAIRS: ComposeMergeRule = { form: pairsToMap, isPairs: true };
/** The list form of `depends_on` implies these defaults, which override earlier settings. */
const STARTED: YamlTree = { condition: "service_started", required: true };
const TEXTS: ComposeMergeRule = { form: textsToList };

export const COMPOSE_MERGE_RULES: Readonly<Record<string, ComposeMergeRule | undefined>> = {
  // Commands are replaced, because two concatenated commands would make no sense.
  "services.*.command": REPLACED,
  "services.*.entrypoint": REPLACED,
  "services.*.healthcheck.test": REPLACED,
  "services.*.logging": { replaces: isOtherDriver },
  "services.*.environment": PAIRS,
  "services.*.build.args": PAIRS,
  "services.*.build.labels": PAIRS,
  "services.*.labels": PAIRS,
  "services.*.annotations": PAIRS,
  "services.*.sysctls": PAIRS,
  "services.*.deploy.labels": PAIRS,
  "networks.*.labels": PAIRS,
  "volumes.*.labels": PAIRS,
  "services.*.depends_on": { form: (tree) => namesToMap(tree, STARTED) },
  "services.*.networks": { form: (tree) => namesToMap(tree, null) },
  "services.*.dns": TEXTS,
  "services.*.dns_opt": TEXTS,
  "services.*.dns_search": TEXTS,
  "services.*.env_file": TEXTS,
  "services.*.label_file": TEXTS,
  "services.*.tmpfs": TEXTS,
  "services.*.extra_hosts": { form: extraHostsToList },
};

type Identity = (item: YamlTree) => string | undefined;

/** For each list, the function that identifies an item, so that duplicates can be dropped. */
export const LIST_ITEM_IDENTITIES: Readonly<Record<string, Identity | undefined>> = {
  "services.*.cap_add": scalarText,
  "services.*.cap_drop": scalarText,
  "services.*.configs": targetIn("/"),
  "services.*.secrets": targetIn("/run/secrets/"),
  "services.*.dns": scalarText,
  "services.*.dns_opt": scalarText,
  "services.*.dns_search": scalarText,
  "services.*.env_file": textAt("path"),
  "services.*.expose": scalarText,
  "services.*.extra_hosts": scalarText,
  "services.*.networks.*.aliases": scalarText,
  "services.*.ports": scalarText,
  "services.*.profiles": scalarText,
  "services.*.tmpfs": scalarText,
  "services.*.volumes": (item) =>
    isMap(item) ? scalarText(item["target"]) : mountTarget(scalarText(item)),
  "networks.*.ipam.config": textAt("subnet"),
};

function textAt(key: string): Identity {
  return (item) => scalarText(isMap(item) ? item[key] : item);
}

function targetIn(directory: string): Identity {
  return (item) => {
    const target = isMap(item) ? scalarText(item["target"]) : undefined;
    const source = textAt("source")(item);
    return target ?? (source === undefined ? undefined : `${directory}${source}`);
  };
}

function mountTarget(written: string | undefined): string | undefined {
  const [source, target] = written?.split(":") ?? [];
  return target ?? source;
}

function isOtherDriver(base: YamlTree, over: YamlTree): boolean {
  const [before, after] = [base, over].map((tree) => (isMap(tree) ? tree["driver"] : undefined));
  return before !== undefined && after !== undefined && before !== after;
}

/** Turns `["A=1", "B"]` into `{A: "1", B: null}`. Anything but a list of scalars is unchanged. */
export function pairsToMap(tree: YamlTree): YamlTree {
  const texts = isList(tree) ? tree.map(scalarText) : [undefined];
  const entries: (readonly [string, YamlTree])[] = [];
  for (const text of texts) {
    if (text === undefined) return tree;
    const at = text.indexOf("=");
    entries.push(at < 0 ? [text, null] : [text.slice(0, at), text.slice(at + 1)]);
  }
  return Object.fromEntries(entries);
}

function namesToMap(tree: YamlTree, usual: YamlTree): YamlTree {
  const names = isList(tree) ? tree.map(scalarText) : [undefined];
  const known = names.filter((name) => name !== undefined);
  return known.length < names.length
    ? tree
    : Object.fromEntries(known.map((name) => [name, usual]));
}

function textsToList(tree: YamlTree): YamlTree {
  return isMap(tree) || isList(tree) ? tree : [tree];
}

/** A name may have several addresses: `{db: [10.0.0.1, "::1"]}` -> `["db=10.0.0.1", "db=::1"]`. */
export function extraHostsToList(tree: YamlTree): YamlTree {
  if (!isMap(tree)) return tree;
  return Object.entries(tree).flatMap(([name, addresses]) =>
    (isList(addresses) ? addresses : [addresses]).map(
      (address) => `${name}=${scalarText(address) ?? ""}`,
    ),
  );
}

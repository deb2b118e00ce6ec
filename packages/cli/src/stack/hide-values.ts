/** Hides the values in a revision's Compose file that may be passwords, and keeps their names. */
import type { StackResponse } from "@skein/common/api/skein-responses";
import { PATH_RECORD_KEY } from "@skein/compose/path-record";
import { withoutSourceRecord } from "@skein/compose/source-record";
import { isList, isMap, scalarText, type YamlTree } from "@skein/compose/tree";

const SERVICE_KEYS =
  "image|ports|expose|restart|user|working_dir|profiles|depends_on|links|secrets|configs|" +
  "cap_add|cap_drop|init|read_only|tty|stdin_open|stop_\\w+|cpus|mem_\\w+|pids_limit|ulimits|" +
  "network_mode|networks|volumes|tmpfs|scale|healthcheck|deploy|logging/driver";
const RESOURCE_KEYS = "name|external|driver|file|internal|attachable|enable_ipv6|ipam";
/** The values below these paths are shown. A variable may have been filled into any other. */
const SHOWN_PATH = new RegExp(
  `^/(name|version|${PATH_RECORD_KEY}|services/[^/]+/(${SERVICE_KEYS})|` +
    `(networks|volumes|configs|secrets)/[^/]+/(${RESOURCE_KEYS}))(/|$)`,
);
/** Exceptions below the shown paths. */
const HIDDEN_PATH = /^(\/[^/]+){3,}\/(test|labels|options|driver_opts|x-[^/]*)(\/|$)/;
/** Lists of `NAME=value`. */
const ASSIGNMENTS_PATH = /^\/.*\/(environment|labels|annotations|build\/args)$/;

type Revision = StackResponse["Revisions"][number];

/** A hidden value reads "(changed)" if `earlier` has another one in its place. */
export function withHiddenCompose(revision: Revision, earlier?: Revision): Revision {
  // The casts are safe: parsed JSON holds only maps, lists and scalars.
  const tree = withoutSourceRecord(revision.Compose as YamlTree);
  return { ...revision, Compose: hide(tree, earlier?.Compose as YamlTree | undefined, "") };
}

function hide(found: YamlTree, foundEarlier: YamlTree | undefined, path: string): YamlTree {
  const tree = toNamedValues(found, path);
  const earlier = foundEarlier === undefined ? undefined : toNamedValues(foundEarlier, path);
  if (isMap(tree)) {
    const members = Object.entries(tree).map(([key, value]) => {
      const before = isMap(earlier) && Object.hasOwn(earlier, key) ? earlier[key] : undefined;
      return [key, hide(value, before, `${path}/${key}`)] as const;
    });
    return Object.fromEntries(members);
  }
  const isShown = SHOWN_PATH.test(path) && !HIDDEN_PATH.test(path);
  if (isShown && isList(tree)) {
    return tree.map((item, at) => hide(item, isList(earlier) ? earlier[at] : undefined, path));
  }
  if (isShown || tree === null) return tree;

  const toText = (value: YamlTree): string => scalarText(value) ?? JSON.stringify(value);
  return earlier === undefined || toText(earlier) === toText(tree) ? "(hidden)" : "(changed)";
}

function toNamedValues(tree: YamlTree, path: string): YamlTree {
  if (!isList(tree) || !ASSIGNMENTS_PATH.test(path)) return tree;
  const pairs = tree.map((item) => /^([^=]*)(?:=(.*))?$/s.exec(scalarText(item) ?? "") ?? []);
  return Object.fromEntries(pairs.map(([, name, value = null]) => [name, value]));
}

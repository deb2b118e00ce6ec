/**
 * Composes the file to which a stack is rolled back: its last good revision, with the version of
 * each service that an automatic rollback has kept since. The older versions of those are unproven
 * (L6). A blocked service is still to be rolled back, so it has its old version there.
 */
import { splitLabelList } from "@skein/common/model/labels/values";
import {
  findRollbackTarget,
  isPartialRollback,
  type Stack,
  type StackFileRow,
  type StackRevision,
  staysRemoved,
  type UndoRow,
} from "@skein/common/model/stack";
import type { StackService } from "@skein/compose/service";
import { listVolumeKeys, readComposeStack } from "@skein/compose/stack";
import { isMap, mapAt, type YamlMap } from "@skein/compose/tree";
import { isDeepEqual } from "../../store/compare.ts";

/** A service's result, and the revisions up to the one whose change to it came into force. */
export interface ServiceHistory extends UndoRow {
  readonly revisions: readonly StackRevision[];
}

/** The last good revision, with another file if `kept` names any service. */
export interface Restorable extends StackRevision {
  readonly kept: readonly string[];
}

export function findRestorable({
  name,
  revisions,
}: Pick<Stack, "name" | "revisions">): Restorable | undefined {
  const good = findRollbackTarget(revisions);
  if (good === undefined) return undefined;

  let target: Restorable = { ...good, kept: [] };
  for (const [at, source] of revisions.entries()) {
    if (!isUnrecorded(source, good)) continue;

    // A rollback of the next deployment has decided again about a superseded one's services.
    if (source.outcome === "superseded" && revisions[at + 1]?.failure?.undo) continue;
    const { undo = [], wentForward } = source.failure ?? {};
    const results = undo.map((row) => ({ ...row, revisions: revisions.slice(0, at + 1) }));
    target = withKeptVersions(name, target, results);
    if (wentForward || isPartialRollback(source))
      target = { ...target, compose: source.compose, files: source.files };
  }
  return target;
}

/** True if `good` does not have what `revision` left running. */
function isUnrecorded(revision: StackRevision, good: StackRevision): boolean {
  const isItsFailure = good.outcome === "returned" && revision.number === good.number - 1;
  if (!isItsFailure) return revision.number > good.number;
  return revision.failure?.wentForward === true || !isPartialRollback(good);
}

export function withKeptVersions(
  stack: string,
  target: Restorable,
  results: readonly ServiceHistory[],
): Restorable {
  const kept = results.filter(({ isKept }) => isKept);
  if (kept.length === 0) return target;
  const file = new FileBuilder(stack, target);
  for (const version of kept) file.keep(version);
  const names = new Set([...target.kept, ...kept.map(({ service }) => service)]);
  return { ...target, ...file.build(), kept: [...names] };
}

class FileBuilder {
  readonly #prefix: string;
  #tree: YamlMap;
  #files: StackRevision["files"];

  constructor(stack: string, { compose, files }: StackRevision) {
    this.#prefix = `${stack}_`;
    this.#tree = JSON.parse(compose);
    this.#files = files;
  }

  /** Takes the service with all that it refers to, or its absence. */
  keep(history: ServiceHistory): void {
    const { service: name, revisions } = history;
    const key = name.slice(this.#prefix.length);
    // Later files may have dropped a service that still runs.
    const source = revisions.findLast(
      ({ compose, outcome }) =>
        staysRemoved(history) ||
        (outcome !== "returned" && key in mapAt(JSON.parse(compose), "services")),
    );
    if (source === undefined) return;

    const tree: YamlMap = JSON.parse(source.compose);
    const read = readComposeStack(tree);
    const { services = [], files = [] } = read.ok ? read.value : {};
    const service = services.find((other) => other.key === key);
    const take = (kind: string, from: string, to = from): void => {
      this.#set(kind, to, mapAt(tree, kind)[from]);
      const [old, row] = [findFile(this.#files, kind, to), findFile(source.files, kind, from)];
      this.#files = this.#files
        .filter((other) => other !== old)
        .concat(row ? { ...row, key: to } : []);
    };
    take("services", key);
    if (service === undefined) return;

    for (const { network } of service.networks) take("networks", network);
    for (const volume of listVolumeKeys(service)) take("volumes", volume);

    // No service gets a replaced secret back, so all that share one get the newer contents.
    const used = listSecretNames(service);
    for (const { kind, key: secret, name: own = this.#prefix + secret } of files)
      if (kind === "secrets" && (used.includes(secret) || used.includes(own))) take(kind, secret);

    // A rolled-back service may need the old contents of a config, so the new ones get another key.
    const configs = service.configs.map((config) => {
      const [old, next] = [this.#files, source.files].map((rows) =>
        findFile(rows, "configs", config.source),
      );
      const alias =
        old && old.id !== next?.id ? `${config.source}-${source.number}` : config.source;
      take("configs", config.source, alias);
      return { ...config, source: alias };
    });
    if (isDeepEqual(configs, service.configs)) return;
    this.#set("services", key, { ...mapAt(mapAt(tree, "services"), key), configs });
  }

  /** A kept service may have depended on a new one that was removed, and the other way round. */
  build(): Pick<StackRevision, "compose" | "files"> {
    const services = mapAt(this.#tree, "services");
    for (const [key, entry] of Object.entries(services)) {
      if (!isMap(entry) || !isMap(entry["depends_on"])) continue;
      const present = Object.entries(entry["depends_on"]).filter(([other]) => other in services);
      this.#set("services", key, { ...entry, depends_on: Object.fromEntries(present) });
    }
    return { compose: JSON.stringify(this.#tree), files: this.#files };
  }

  #set(kind: string, key: string, entry: YamlMap[string] | undefined): void {
    const entries = { ...mapAt(this.#tree, kind) };
    if (entry === undefined && !(key in entries)) return;
    if (entry === undefined) delete entries[key];
    else entries[key] = entry;
    this.#tree = { ...this.#tree, [kind]: entries };
  }
}

function findFile(
  rows: readonly StackFileRow[],
  kind: string,
  key: string,
): StackFileRow | undefined {
  return rows.find((row) => row.kind === kind && row.key === key);
}

/** A label names a secret by its key or its name. */
function listSecretNames({ secrets, deploy }: StackService): readonly string[] {
  return [
    ...secrets.map(({ source }) => source),
    ...Object.values(deploy.labels).flatMap(splitLabelList),
  ];
}

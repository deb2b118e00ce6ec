/**
 * Plans the paths beside a Compose file, and says what each became
 * (docs/internals/orchestration.md).
 *
 * Invariants:
 *   P7. A volume is offered its files only before its first deployment, or while the cluster has no
 *       copy of it. The node refuses them if it has one.
 *   P8. A plan that would leave an edit out of a volume is refused, unless a label accepts that.
 */
import { posix } from "node:path";
import { fail, ok, type Result } from "@skein/common/result";
import type { PathKind, PathRecord, StoredPath } from "@skein/compose/path-record";
import { plural } from "../../output/text.ts";
import {
  digestEntries,
  isSecretEntry,
  type PlannedPath,
  planPathContents,
  warnOfEnvironments,
  warnOfKeyFiles,
} from "./contents.ts";
import { decidePaths, listHolders, type PathError, type PathFacts, suggestKind } from "./decide.ts";
import { guessPathKind, PLACEHOLDER_NAME } from "./guess.ts";
import { listLackingNodes } from "./rewrite.ts";
import { findSubpath, isWritablePath, type ProjectPath } from "./uses.ts";

export interface PathPlan {
  readonly paths: readonly PlannedPath[];
  readonly record: PathRecord;
  /** The volumes that need their first files, each with its paths. */
  readonly fills: ReadonlyMap<string, readonly PlannedPath[]>;
}

export function planProjectPaths(
  found: readonly ProjectPath[],
  facts: PathFacts,
): Result<PathPlan, readonly PathError[]> {
  const decided = decidePaths(found, facts);
  if (!decided.ok) return decided;
  const paths = decided.value.map((path) => planPathContents(path, decided.value, facts));
  const errors = paths.flatMap((path) => {
    const isFilled = path.place.kind === "volume" && facts.volumes.has(path.place.name);
    const reason = isFilled ? checkEdits(path, facts) : path.problem;
    return reason === undefined ? [] : [{ path, reason }];
  });
  if (errors.length > 0) return fail(errors);
  const record = new Map(paths.map((path) => [path.key, toStoredPath(path, facts)]));
  return ok({ paths, record, fills: listFills(paths, facts) });
}

/** A volume's digests stay those of the files that filled it. */
function toStoredPath(path: PlannedPath, facts: PathFacts): StoredPath {
  const { place, digest } = path;
  if (place.kind === "bundle" && digest) {
    // Adding the count to an older record would make a revision of an unchanged file.
    const stored = facts.stored.get(path.key);
    const isSame = stored?.name === place.name && stored.digest === digest;
    return isSame ? stored : { ...place, digest, files: countFiles(path) };
  }
  const tracked = place.kind === "volume" && { tracked: digestTrackedFiles(path, facts) };
  return findFilledRecord(path, facts) ?? { ...place, ...(digest && { digest }), ...tracked };
}

/** Placeholders such as `.gitkeep` do not count. */
export function countFiles({ entries }: PlannedPath): number {
  return entries.filter(
    ({ kind, path }) =>
      kind !== "directory" &&
      path !== ".skeinignore" &&
      !PLACEHOLDER_NAME.test(posix.basename(path)),
  ).length;
}

/** P8, for a volume that exists. */
function checkEdits(path: PlannedPath, facts: PathFacts): string | undefined {
  const { key, place, label, uses, digest } = path;
  const filled = findFilledRecord(path, facts);
  if (label || uses.length === 0 || (digest && digest === filled?.digest)) return undefined;
  const now = digestTrackedFiles(path, facts, filled !== undefined);
  // A path that an earlier release deployed only warns. So does a new part of a known volume.
  const isKnown = [...facts.stored.values()].some(({ name }) => name === place.name);
  if (now === "" || (isKnown && now === (filled?.tracked ?? now))) return undefined;
  const cause = filled
    ? "has edits that would not be sent"
    : "may differ from an earlier deployment";
  const [root] = path.entries;
  const other = root?.isKey ? "secret" : "bundle";
  return (
    `${key} ${cause}: volume ${place.name} exists, and is never overwritten\n` +
    `To send the files, read-only, ${suggestKind(path, guessReadOnly(path, facts) ?? other)}.\n` +
    `To keep the volume as it is, ${suggestKind(path, "volume")}.`
  );
}

/**
 * Returns "" if git tracks only placeholders. Where git cannot tell, `mayGuess` counts all files
 * that could be code. It leaves out times, which are new in each checkout. A key file adds its
 * size (P5).
 */
function digestTrackedFiles(path: PlannedPath, facts: PathFacts, mayGuess = true): string {
  const { source, inner } = path;
  const emptied = inner.flatMap((other) => findSubpath(source, other.source) ?? []);
  const scan = facts.scan(source, { emptied, isBundle: false });
  const all = new Set(scan.entries.map((entry) => entry.path));
  const isDoubtful = mayGuess && guessPathKind(path, { ...scan, tracked: all }) !== "volume";
  const only = [...(scan.tracked ?? (isDoubtful ? all : []))]
    .filter((name) => !emptied.some((other) => `${name}/`.startsWith(`${other}/`)))
    .filter((name) => !PLACEHOLDER_NAME.test(posix.basename(name)));
  const files = facts
    .scan(source, { emptied, isBundle: false, only: only.sort() })
    .entries.filter(({ kind }) => kind === "file" || kind === "link")
    .map((entry) => (entry.isKey ? { ...entry, detail: String(entry.bytes) } : entry));
  return files.length === 0 ? "" : digestEntries(path, files);
}

/** Nothing that looks like data is suggested for a config or a bundle, which are not encrypted. */
function guessReadOnly(path: PlannedPath, facts: PathFacts): PathKind | undefined {
  const uses = path.uses.map((use) => ({ ...use, access: "ro" as const }));
  const scan = facts.scan(path.source, { emptied: [], isBundle: true });
  const kind = guessPathKind({ ...path, uses }, scan);
  return kind === "volume" ? undefined : kind;
}

function findFilledRecord({ key, place }: PlannedPath, facts: PathFacts): StoredPath | undefined {
  const stored = facts.stored.get(key);
  const isSame = stored?.kind === "volume" && place.kind === "volume" && stored.name === place.name;
  return isSame && facts.volumes.has(place.name) ? stored : undefined;
}

/** P7. An interrupted first deployment may have filled only some of a global service's copies. */
function listFills(paths: readonly PlannedPath[], facts: PathFacts): PathPlan["fills"] {
  const volumes = paths.filter(({ place }) => place.kind === "volume");
  const deployed = new Set([...facts.stored.values()].map(({ name }) => name));
  const names = [...new Set(volumes.map(({ place }) => place.name))].filter(
    (name) => !deployed.has(name) || !facts.volumes.has(name),
  );
  return new Map(
    names.flatMap((name) => {
      const parts = volumes.filter(({ place }) => place.name === name);
      const hasFiles = parts.some(({ digest }) => digest !== undefined);
      const isWhole = parts.every(({ problem }) => problem === undefined);
      return hasFiles && isWhole ? [[name, parts] as const] : [];
    }),
  );
}

export interface PathReport {
  readonly Path: string;
  readonly Kind: PathKind;
  readonly Name: string;
  readonly Description: string;
  readonly Warnings: readonly string[];
}

/** `filled` has the nodes that this deployment fills, by volume. */
export function reportPaths(
  plan: PathPlan,
  facts: PathFacts,
  filled: ReadonlyMap<string, readonly string[]>,
): readonly PathReport[] {
  return plan.paths.map((path) => {
    const { kind, name } = path.place;
    const nodes = filled.get(name) ?? [];
    const stored = plan.record.get(path.key) ?? path.place;
    const details =
      kind === "volume" ? describeVolume(path, nodes, facts) : describeOther(path, facts);
    const warnings = [
      ...warnOfNewKind(path, facts),
      ...warnOfEnvironments(path.key, path.environments),
      ...(nodes.length > 0
        ? warnOfKeyFiles(path.key, path.entries, "Use the Compose file's secrets.")
        : []),
      ...(kind === "volume" && nodes.length === 0 ? warnOfUnsentData(path, facts) : []),
      ...(kind === "bind" ? warnOfBind(path, facts) : []),
    ];
    const Description = [describeStoredPath(stored), ...details].join(", ");
    const Name = toClusterName(stored, facts.stack);
    return { Path: path.key, Kind: kind, Name, Description, Warnings: warnings };
  });
}

function toClusterName({ kind, name }: StoredPath, stack: string): string {
  return kind === "config" || kind === "secret" ? `${stack}_${name}` : name;
}

/** Other contents of a config or secret get a numbered name, so this omits the name. */
export function describeStoredPath({ kind, name, subpath }: StoredPath): string {
  if (kind === "bind") return `bind mount of ${name}`;
  if (kind === "config" || kind === "secret") return kind;
  return `${subpath === undefined ? "" : `${subpath} in `}${kind} ${name}`;
}

function describeVolume(path: PlannedPath, nodes: readonly string[], facts: PathFacts): string[] {
  if (nodes.length > 1) return [`filled as separate copies on ${nodes.join(" and ")}`];
  if (nodes.length === 1) return [`filled on ${nodes.join()}`];
  return facts.volumes.has(path.place.name) || path.digest !== undefined ? [] : ["empty at first"];
}

function describeOther(path: PlannedPath, facts: PathFacts): readonly string[] {
  const { kind, name } = path.place;
  if (kind === "bind") {
    if (listLackingNodes(path, facts).length === 0) return [];
    const holders = listHolders(name, facts).map(({ Hostname }) => Hostname);
    return [`found only on ${holders.sort().join(" and ")}`];
  }
  const keys = kind === "bundle" ? path.entries.filter(isSecretEntry).length : 0;
  const files = countFiles(path);
  const before = facts.stored.get(path.key)?.files ?? files;
  return [
    ...(files === before ? [] : [`${plural(files, "file")} instead of ${before}`]),
    ...(keys > 0 ? [`with ${plural(keys, "key file as a secret", "key files as secrets")}`] : []),
    ...(isWritablePath(path) ? ["read-only"] : []),
  ];
}

function warnOfNewKind({ key, source, place }: PlannedPath, facts: PathFacts): readonly string[] {
  // A label may override a path that the nodes have, also in a stack without a record.
  const isOnNodes = place.kind === "volume" && listHolders(source, facts).length > 0;
  const bind = isOnNodes ? ({ kind: "bind", name: source } as const) : undefined;
  const before = facts.stored.get(key) ?? bind;
  if (before === undefined || (before.kind !== "volume" && before.kind !== "bind")) return [];
  if (before.kind === place.kind && before.name === place.name) return [];
  return [`${key} is no longer a ${describeStoredPath(before)}. Those files stay, unmounted`];
}

function warnOfUnsentData(path: PlannedPath, facts: PathFacts): readonly string[] {
  const { key, place, digest, problem } = path;
  if (problem !== undefined) {
    return [`${key} was not compared with volume ${place.name}: ${problem.split("\n")[0]}`];
  }
  const filled = findFilledRecord(path, facts);
  if (digest === undefined || digest === filled?.digest) return [];
  const kind = guessReadOnly(path, facts);
  const remedy =
    kind === undefined
      ? ""
      : `\nIf it is configuration or code that no service writes to, ${suggestKind(path, kind)}.`;
  const cause = filled === undefined ? "was not sent" : "has local changes that were not sent";
  return [`${key} ${cause}: volume ${place.name} exists, and is never overwritten${remedy}`];
}

function warnOfBind(path: PlannedPath, facts: PathFacts): readonly string[] {
  const { key, place, uses } = path;
  const isKnown = facts.nodes.every(({ Error: error }) => error === undefined);
  if (facts.isLocal || !isKnown || listHolders(place.name, facts).length > 0) return [];
  const guess = guessPathKind(path, facts.scan(path.source, { emptied: [], isBundle: true }));
  const canSend = uses.every(({ isContainer }) => isContainer);
  return [
    `${key} stays a bind mount, but no node has ${place.name}\nCreate it on the nodes.` +
      (canSend ? ` To send it as a ${guess} instead, ${suggestKind(path, guess)}.` : ""),
  ];
}

/** What programs print when they cannot write a file, or replace one that is mounted. */
const WRITE_ERROR =
  /read.?only|EROFS|EACCES|EBUSY|permission denied|resource busy|writ(?:e?able|e)/i;

/** Gives the label for each path that became read-only, if a failed task seems to write there. */
export function adviseOnReadOnlyPaths(
  paths: PathPlan["paths"],
  service: string,
  output: readonly string[],
): string {
  const lines = paths.flatMap((path) => {
    const { key, place, uses } = path;
    const use = uses.find((other) => other.service === service && other.access !== "ro");
    if (use === undefined || place.kind === "volume" || place.kind === "bind") return [];
    const remedy = `If the program writes there, ${suggestKind(path, "volume")}.`;
    return `\n${key} is a ${place.kind}, so ${use.target} is read-only. ${remedy}`;
  });
  return WRITE_ERROR.test(output.join()) ? lines.join("") : "";
}

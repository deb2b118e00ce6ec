/**
 * Decides where each path beside a Compose file lives.
 *
 * Invariants:
 *   P1. A path that has been deployed keeps its kind and its volume, unless a label changes them.
 *   P2. A path gets a new volume only if every node has said that it lacks the path.
 *   P3. A new path inside a volume's path is a part of that volume.
 *   P4. Names depend on the stack and the path's key alone, so every checkout gets the same ones.
 */
import { createHash } from "node:crypto";
import { posix } from "node:path";
import type { NodePaths } from "@skein/common/api/path-check";
import { fail, ok, type Result } from "@skein/common/result";
import { type PathKind, type PathRecord, type StoredPath } from "@skein/compose/path-record";
import { guessPathKind } from "./guess.ts";
import type { PathScanner } from "./scan.ts";
import {
  compareSources,
  escapeListItem,
  findSubpath,
  isWritablePath,
  type ProjectPath,
  toPathKey,
} from "./uses.ts";

export interface DeployedBind {
  readonly service: string;
  readonly source: string;
  readonly target: string;
}

export interface PathFacts {
  readonly stack: string;
  /** Each path as in the newest revision that has it. */
  readonly stored: PathRecord;
  /** The bind mounts that the stack's services have now. */
  readonly binds: readonly DeployedBind[];
  /** The volumes of which the cluster knows a copy. */
  readonly volumes: ReadonlySet<string>;
  readonly nodes: readonly NodePaths[];
  /** The nodes have this machine's files. */
  readonly isLocal: boolean;
  readonly hostname: string;
  /** Of the user who deploys. */
  readonly uid: number | undefined;
  readonly scan: PathScanner;
}

export interface DecidedPath extends ProjectPath {
  readonly place: Omit<StoredPath, "digest" | "files" | "tracked">;
}
type Place = DecidedPath["place"];

export interface PathError {
  readonly path: ProjectPath;
  readonly reason: string;
}

/** Also returns the volumes of earlier revisions that lie inside one of `paths`, without uses. */
export function decidePaths(
  paths: readonly ProjectPath[],
  facts: PathFacts,
): Result<readonly DecidedPath[], readonly PathError[]> {
  const all = [...paths, ...listFormerVolumes(paths, facts)].sort(compareSources);
  const decided: DecidedPath[] = [];
  const errors: PathError[] = [];
  for (const path of all) {
    const place = decidePlace(path, { all, decided }, facts);
    if (place.ok) decided.push({ ...path, place: place.value });
    else errors.push({ path, reason: place.error });
  }
  return errors.length > 0 ? fail(errors) : ok(decided);
}

/** If `./data` replaces `./data/db` in the file, the database must still be found in it. */
function listFormerVolumes(paths: readonly ProjectPath[], facts: PathFacts): ProjectPath[] {
  return [...facts.stored].flatMap(([key, { kind, name }]) => {
    if (kind !== "volume" || !facts.volumes.has(name)) return [];
    if (paths.some((path) => path.key === key)) return [];
    const [source] = paths.flatMap((outer) => {
      const subpath = findSubpath(outer.key, key);
      const isCovered = subpath === undefined || facts.stored.get(outer.key)?.name === name;
      return isCovered || subpath.startsWith("../") ? [] : posix.join(outer.source, subpath);
    });
    return source === undefined ? [] : [{ key, source, uses: [] }];
  });
}

interface Others {
  readonly all: readonly ProjectPath[];
  /** It has the directories that contain the path. */
  readonly decided: readonly DecidedPath[];
}

function decidePlace(path: ProjectPath, others: Others, facts: PathFacts): Result<Place, string> {
  const { label, key, source } = path;
  const known = findKnownPlace(path, others, facts);
  if (known !== undefined && known.kind === (label ?? known.kind)) return ok(known);
  const create = (kind: PathKind): Place => {
    if (kind === "bind") return { kind, name: source };
    if (kind === "volume") return findVolume(path, others, facts) ?? createVolume(path, facts);
    const own = derivePathName(facts.stack, key);
    return { kind, name: kind === "bundle" ? `${facts.stack}_${own}` : own };
  };
  if (label !== undefined) return ok(create(label));
  if (facts.isLocal || path.uses.some(({ isContainer }) => !isContainer)) return ok(create("bind"));
  const emptied = others.all
    .filter(isWritablePath)
    .flatMap((other) => findSubpath(source, other.source) ?? []);
  const guess = () => guessPathKind(path, facts.scan(source, { emptied, isBundle: true }));
  const holders = listHolders(source, facts);
  // Configuration that only this machine has would tie its services to it for no reason.
  const isOnlyHere =
    facts.nodes.length > 1 && holders.every(({ Hostname }) => Hostname === facts.hostname);
  if (holders.length > 0 && (!isOnlyHere || guess() === "volume")) return ok(create("bind"));
  const kind = guess();
  const silent = facts.nodes.find(({ Error: error }) => error !== undefined);
  if (kind !== "volume" || silent === undefined) return ok(create(kind));
  return fail(
    `${silent.Hostname} may have data in ${source}, and cannot be asked: ${silent.Error}\n` +
      `Try again when it answers. If it has no such data, ${suggestKind(path, "volume")}.`,
  );
}

/** P1 and P3. */
function findKnownPlace(path: ProjectPath, others: Others, facts: PathFacts): Place | undefined {
  const {
    digest: _digest,
    files: _files,
    tracked: _tracked,
    ...stored
  } = facts.stored.get(path.key) ?? {};
  const place = "kind" in stored ? stored : findDeployedBind(path, facts);
  if (place === undefined) return findVolume(path, others, facts);
  // A project that moved on the nodes is followed. Another checkout on this machine is not.
  const hasMoved = facts.isLocal || listHolders(path.source, facts).length > 0;
  return place.kind === "bind" && hasMoved ? { kind: "bind", name: path.source } : place;
}

/** A stack without a record may have been deployed from another directory. */
function findDeployedBind({ key, source, uses }: ProjectPath, facts: PathFacts): Place | undefined {
  const ending = key.replace(/^(?:~|\.\.?)(?:\/\.\.)*/, "");
  const recorded = new Set([...facts.stored.values()].map(({ name }) => name));
  const bind =
    facts.binds.find((other) => other.source === source) ??
    facts.binds.find(
      (other) =>
        other.source.endsWith(ending) &&
        !recorded.has(other.source) &&
        uses.some(({ service, target }) => service === other.service && target === other.target),
    );
  return bind && { kind: "bind", name: bind.source };
}

/** The volume that has the path's data, or that of a directory around it. */
function findVolume(path: ProjectPath, { decided }: Others, facts: PathFacts): Place | undefined {
  const [file, directory] = [true, false].map((isFile) => toOwnVolume(path.key, isFile, facts));
  const own = [directory, file].find((place) => place && facts.volumes.has(place.name));
  if (own !== undefined) return own;
  for (const source of listAncestors(path.source)) {
    const subpath = findSubpath(source, path.source) ?? "";
    const key = toOuterKey(path.key, subpath);
    const outer =
      decided.find(({ source: other }) => other === source)?.place ??
      (key === undefined ? undefined : findUnmountedVolume(key, facts));
    if (outer?.kind === "volume") {
      return {
        kind: "volume",
        name: outer.name,
        subpath: posix.join(outer.subpath ?? "", subpath),
      };
    }
    if (outer !== undefined) break;
  }
  return undefined;
}

/** The nearest first. */
function listAncestors(path: string): readonly string[] {
  const parent = posix.dirname(path);
  return parent === path ? [] : [parent, ...listAncestors(parent)];
}

function toOuterKey(key: string, subpath: string): string | undefined {
  return key.endsWith(`/${subpath}`) ? toPathKey(key.slice(0, -subpath.length - 1)) : undefined;
}

/** The volume of a directory that the file no longer mounts. */
function findUnmountedVolume(key: string, facts: PathFacts): Place | undefined {
  const place = facts.stored.get(key) ?? toOwnVolume(key, false, facts);
  return place.kind === "volume" && facts.volumes.has(place.name) ? place : undefined;
}

function createVolume({ key, source }: ProjectPath, facts: PathFacts): Place {
  const [root] = facts.scan(source, { emptied: [""], isBundle: false }).entries;
  return toOwnVolume(key, root?.kind === "file", facts);
}

/** A file's volume has a name of its own, so a checkout without the file still mounts a file. */
function toOwnVolume(key: string, isFile: boolean, { stack }: PathFacts): Place {
  const name = `${stack}_${derivePathName(stack, key)}`;
  if (!isFile) return { kind: "volume", name };
  return { kind: "volume", name: `${name}-file`, subpath: posix.basename(key) };
}

/** What a stack's name, `_`, and a version such as `-12` leave of a config's 64 characters. */
const NAME_LENGTH_MAX = 58;
const HASH_LENGTH = 8;

/** P4. The hash tells `./a/b` from `./a-b`, and both from the names that the file defines. */
export function derivePathName(stack: string, key: string): string {
  const hash = createHash("sha256").update(key).digest("hex").slice(0, HASH_LENGTH);
  const room = Math.max(1, NAME_LENGTH_MAX - stack.length - HASH_LENGTH - 1);
  const words = key.slice(-room).match(/[a-zA-Z0-9]+(?:[._][a-zA-Z0-9]+)*/g) ?? ["dir"];
  return `${words.join("-")}-${hash}`;
}

export function listHolders(source: string, { nodes }: PathFacts): readonly NodePaths[] {
  return nodes.filter(({ Found }) => Found.includes(source));
}

/** Completes a sentence of a remedy. */
export function suggestKind({ key }: Pick<ProjectPath, "key">, kind: PathKind): string {
  return `add skein.paths=${escapeListItem(key)}=${kind} to the service's labels`;
}

/** Describes where a project comes from, for the record that its revision keeps. */
import { existsSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { omitUndefined } from "@skein/common/omit-undefined";
import type { ProjectOrigin, SourceRecord } from "@skein/compose/source-record";
import { mapAt } from "@skein/compose/tree";
import { readTextFile } from "../read-text.ts";
import type { LoadedStack } from "./load.ts";
import { readGit } from "./project-paths/git.ts";
import { parseYamlFile } from "./read-yaml.ts";

/** The longest search for the first commit, which walks the whole history. */
const ROOT_SEARCH_MS = 1000;

export function describeSource({ files, inputs, around }: LoadedStack): SourceRecord {
  const blank = new Set(inputs.flatMap(({ name, isBlank }) => (isBlank ? name : [])));
  const names = new Set(inputs.map(({ name }) => name).filter((name) => !blank.has(name)));
  const { directory } = around;
  const first = files[0]?.path ?? "-";
  const repository = first === "-" ? undefined : readRepository(resolve(directory, first));
  return {
    files,
    inputs: [...names].sort(),
    origin: { directory, ...omitUndefined({ repository }) },
  };
}

function readRepository(path: string): ProjectOrigin["repository"] {
  const ask = (args: readonly string[], timeoutMs?: number): string | undefined =>
    readGit(dirname(path), args, timeoutMs)?.replace(/[\0\n]$/, "") || undefined;

  const file = ask(["ls-files", "-z", "--full-name", "--", basename(path)]);
  if (file === undefined) return undefined;

  // A path on this machine names a checkout, not a project. The rest of a URL may have a token.
  const remote = ask(["config", "--get", "remote.origin.url"]) ?? "";
  const isUrl = /^[^/]+:/.test(remote) && !remote.startsWith("file:");
  const name = isUrl ? /[/:]([\w.-]+?)(?:\.git)?\/*$/.exec(remote)?.[1]?.toLowerCase() : undefined;

  const isComplete = ask(["rev-parse", "--is-shallow-repository"]) === "false";
  const search = ["rev-list", "--first-parent", "--max-parents=0", "HEAD", "--"];
  const root = isComplete ? ask(search, ROOT_SEARCH_MS) : undefined;
  return { file, ...omitUndefined({ name, root }) };
}

/** What this machine still has of the files of an earlier deployment. */
export interface FormerFiles {
  /** By the path of a file that is no longer read: the services that it defines today. */
  readonly services: ReadonlyMap<string, readonly string[]>;
  /** The first file was in another directory of the repository, and is still there. */
  readonly isBeside: boolean;
  /** The first file exists on this machine, at the path that it was deployed from. */
  readonly isOnThisMachine: boolean;
}

export function findFormerFiles(former: SourceRecord | undefined, now: SourceRecord): FormerFiles {
  const { directory, repository } = now.origin;
  const unread = (former?.files ?? [])
    .map(({ path }) => path)
    .filter((path) => path !== "-" && !now.files.some((file) => file.path === path));

  const [from, to] = [repository?.file, former?.origin.repository?.file];
  const isElsewhere = from !== undefined && to !== undefined && dirname(from) !== dirname(to);
  const first = former?.files[0]?.path;
  return {
    isOnThisMachine:
      first !== undefined && existsSync(resolve(former?.origin.directory ?? "", first)),
    services: new Map(unread.map((path) => [path, listServices(resolve(directory, path))])),
    isBeside: isElsewhere && existsSync(join(directory, relative(`/${dirname(from)}`, `/${to}`))),
  };
}

function listServices(path: string): readonly string[] {
  const text = readTextFile(path);
  const file = text.ok ? parseYamlFile(text.value) : text;
  return file.ok ? file.value.trees.flatMap((tree) => Object.keys(mapAt(tree, "services"))) : [];
}

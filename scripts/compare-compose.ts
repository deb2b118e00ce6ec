/**
 * Checks that Compose files mean the same to Skein as to Docker. `compare-compose.ts DIR…` reads
 * every Compose file below the directories twice: directly, and as normalised by `docker-compose
 * config`. It prints each service whose spec differs, and totals. DOCKER_COMPOSE names the program.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { loadComposeTree } from "@skein/cli/stack/load";
import { type StackNameResolver, toServiceSpec } from "@skein/compose/engine-spec";
import type { StackService } from "@skein/compose/service";
import { type ComposeStack, readComposeStack } from "@skein/compose/stack";
import { type ComposeDiagnostic, isMap, mapAt, type YamlTree } from "@skein/compose/tree";

const NAMES: StackNameResolver = {
  stack: "stack",
  service: (key) => key,
  network: (key) => key,
  file: (_kind, key) => ({ id: key, name: key }),
};
const counts = new Map<string, number>();
const reasons = new Map<string, number>();
const scratch = mkdtempSync(join(tmpdir(), "skein-compare-"));
for (const directory of process.argv.slice(2)) {
  const all = readdirSync(directory, { recursive: true, withFileTypes: true });
  for (const entry of all) {
    const path = join(entry.parentPath, entry.name);
    if (!entry.isFile() || !/\.ya?ml$/.test(path)) continue;
    if (!/^services:/m.test(readFileSync(path, "utf8"))) continue;
    const [kind, ...lines] = compare(path);
    count(counts, kind);
    if (lines.length > 0) console.log([`${path}: ${kind}`, ...lines].join("\n  "));
  }
}
rmSync(scratch, { recursive: true });
print("Files", counts);
print("Not honoured, in the other files left out on both sides", reasons);

/** Returns the outcome, followed by lines of detail. */
function compare(path: string): readonly [string, ...string[]] {
  const own = loadAlone(path);
  const theirs = asDockerReadsIt(path);
  if (typeof own === "string") {
    return typeof theirs === "string" ? ["refused by both"] : ["refused here alone", own];
  }
  if (typeof theirs === "string") return ["refused by Docker alone", theirs];
  const [a, b] = withoutRejected(own, theirs);
  if (a === undefined || b === undefined) {
    const read = readComposeStack(own);
    const found = read.ok ? [] : read.error.map((item) => `${item.path}: ${item.reason}`);
    return ["refused here alone", ...found];
  }
  const differing = a.services.flatMap((service) => {
    const other = b.services.find(({ key }) => key === service.key);
    return differences(toSpec(service), other && toSpec(other), service.key);
  });
  const isSameSet = a.services.length === b.services.length;
  if (!isSameSet) differing.push("other services");
  return differing.length === 0 ? ["the same"] : ["different", ...differing];
}

/** Normalises what Docker rewrites: paths of secrets, trailing slashes, the order of networks. */
function toSpec(service: StackService): unknown {
  const text = JSON.stringify(toServiceSpec(service, NAMES), (key, value: unknown) => {
    if (key === "Networks" && Array.isArray(value)) {
      return Object.fromEntries(value.map((item) => [Reflect.get(Object(item), "Target"), item]));
    }
    return typeof value === "string" ? value.replace(/^\/run\/secrets\/|(?<=.)\/$/g, "") : value;
  });
  return JSON.parse(text);
}

function loadAlone(path: string): YamlTree {
  const none = { envFiles: [], profiles: ["*"], environment: new Map<string, string>() };
  const loaded = loadComposeTree({ ...none, files: [path] });
  return loaded.ok ? loaded.value.tree : loaded.error.join("; ");
}

function asDockerReadsIt(path: string): YamlTree {
  const program = process.env["DOCKER_COMPOSE"] ?? "docker-compose";
  const args = ["-p", NAMES.stack, "-f", basename(path), "--profile", "*"];
  // The caller's environment variables must not affect the comparison.
  const options = {
    cwd: dirname(path),
    env: { HOME: process.env["HOME"] },
    stdio: "pipe",
  } as const;
  let printed: Buffer;
  try {
    printed = execFileSync(program, [...args, "config", "--format", "json"], options);
  } catch (error) {
    return String(Reflect.get(Object(error), "stderr"))
      .trim()
      .slice(-300);
  }
  const file = join(scratch, "compose.json");
  writeFileSync(file, printed);
  const tree = loadAlone(file);
  if (!isMap(tree)) return tree;
  // Docker omits a working directory that is the file's own.
  const services = Object.entries(mapAt(tree, "services")).map(([key, service]) => {
    const isOwn = mapAt(mapAt(tree, "services"), key)["working_dir"] === scratch;
    const location = isOwn ? { working_dir: dirname(path) } : {};
    return [key, { ...Object(service), ...location }] as const;
  });
  return { ...tree, services: Object.fromEntries(services) };
}

/** Removes keys that are refused on either side from both, so that the rest can be compared. */
function withoutRejected(own: YamlTree, theirs: YamlTree): readonly (ComposeStack | undefined)[] {
  let trees: readonly YamlTree[] = [own, theirs];
  for (let round = 0; round < 100; round += 1) {
    const read = trees.map(readComposeStack);
    const wrong = read.flatMap((item) => (item.ok ? [] : item.error));
    if (wrong.length === 0) return read.map((item) => (item.ok ? item.value : undefined));
    for (const finding of wrong) trees = trees.map((tree) => without(tree, finding));
  }
  return [];
}

function without(tree: YamlTree, { path, reason }: ComposeDiagnostic): YamlTree {
  const [top = "", name = "", key] = path.split(".");
  const items = mapAt(tree, top);
  const item = items[name];
  if (key === undefined || !isMap(item)) {
    const isImage = reason.startsWith("has no image");
    const { [name]: _gone, ...rest } = items;
    return {
      ...Object(tree),
      [top]: isImage ? { ...rest, [name]: { ...Object(item), image: "host" } } : rest,
    };
  }
  if (Object.hasOwn(item, key)) count(reasons, `${top}.*.${key}`);
  // Docker adds the services that these keys name to `depends_on`, so drop that key too.
  const isLink = ["links", "network_mode", "volumes_from"].includes(key);
  const gone = isLink ? [key, "depends_on"] : [key];
  const remaining = Object.entries(item).filter(([item]) => !gone.includes(item));
  return { ...Object(tree), [top]: { ...items, [name]: Object.fromEntries(remaining) } };
}

function differences(a: unknown, b: unknown, path: string): string[] {
  if (isDeepStrictEqual(a, b)) return [];
  const both = [a, b].every((item) => typeof item === "object" && item !== null);
  if (!both) return [`${path}: ${JSON.stringify(a)} is ${JSON.stringify(b)} to Docker`];
  const keys = new Set([...Object.keys(Object(a)), ...Object.keys(Object(b))]);
  return [...keys].flatMap((key) => {
    return differences(Reflect.get(Object(a), key), Reflect.get(Object(b), key), `${path}.${key}`);
  });
}

function count(counts: Map<string, number>, what: string): void {
  counts.set(what, (counts.get(what) ?? 0) + 1);
}

function print(title: string, counts: ReadonlyMap<string, number>): void {
  const rows = [...counts].toSorted(([, a], [, b]) => b - a);
  console.log(`${title}:`, rows.map(([what, number]) => `${what} ${number}`).join(", ") || "none");
}

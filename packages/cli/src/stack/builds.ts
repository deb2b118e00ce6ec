/** The `build` keys of a Compose file. The cluster never sees them: it gets the built images. */
import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { formatImageTag, parseImageReference } from "@skein/common/image/reference";
import { ComposeDiagnostics, ComposeField } from "@skein/compose/findings";
import { extraHostsToList, pairsToMap } from "@skein/compose/merge-rules";
import { isMap, mapAt, type YamlTree } from "@skein/compose/tree";
import { peekDockerfile } from "../build/context.ts";
import type { ImageBuildOptions } from "../build/request.ts";
import { readLabels } from "./project-paths/uses.ts";
import type { ResolvedStack, StackEnvironment } from "./resolve.ts";

export interface StackBuilds {
  /** The builds by service name, in order. The first tag of each is the service's image. */
  readonly builds: ReadonlyMap<string, ImageBuildOptions>;
  readonly findings: ComposeDiagnostics;
}

type Project = ResolvedStack & { readonly around: StackEnvironment };

const SUPPORTED = (
  "context dockerfile dockerfile_inline args target labels tags secrets " +
  "extra_hosts network platforms no_cache pull"
).split(" ");
const IGNORED = "cache_from cache_to shm_size ulimits isolation provenance sbom".split(" ");
const UNSUPPORTED = "ssh additional_contexts privileged entitlements".split(" ");

export function readStackBuilds(project: Project, stack: string): StackBuilds {
  const findings = new ComposeDiagnostics();
  const builds = new Map<string, ImageBuildOptions>();
  for (const [key, tree] of Object.entries(mapAt(project.tree, "services"))) {
    const service = new ComposeField(findings, `services.${key}`, tree);
    if (service.at("build").isAbsent) continue;
    const image = service.at("image").text() ?? toImageName(`${stack}-${key}`);
    const build = readBuild(service.at("build"), image, project);
    const isTransient = build.tags.length === 1;
    builds.set(key, { ...build, isTransient });
  }
  return { builds: orderBuilds(builds, mapAt(project.tree, "services")), findings };
}

interface SharedBuild {
  readonly build: ImageBuildOptions;
  readonly services: string[];
}

/** Services that have the same `build` and `image` need only one build. Keeps the order. */
export function groupEqualBuilds(builds: StackBuilds["builds"]): readonly SharedBuild[] {
  const groups: SharedBuild[] = [];
  for (const [service, build] of builds) {
    const group = groups.find((other) => isDeepStrictEqual(other.build, build));
    if (group === undefined) groups.push({ build, services: [service] });
    else group.services.push(service);
  }
  return groups;
}

/** The images that a Dockerfile may use: after FROM, in `from=`, or as the default of an ARG. */
const IMAGE_USE = /(?:^\s*FROM\s+(?:--\S+\s+)*|\bfrom=|^\s*ARG\s+\w+=["']?)([\w./:-]+)/gim;

/** Puts each build after those whose images it uses, and otherwise after its `depends_on`. */
function orderBuilds(
  builds: ReadonlyMap<string, ImageBuildOptions>,
  services: Readonly<Record<string, YamlTree>>,
): ReadonlyMap<string, ImageBuildOptions> {
  const toTag = (name: string) => {
    const reference = parseImageReference(name);
    return reference && formatImageTag(reference);
  };
  const builders = new Map(
    [...builds].flatMap(([key, { tags }]) => tags.map((tag) => [toTag(tag), key] as const)),
  );
  const listBases = (key: string): readonly string[] => {
    const build = builds.get(key);
    if (build === undefined) return [];
    const named = [...peekDockerfile(build).matchAll(IMAGE_USE)].map(([, name = ""]) => name);
    return [...named, ...Object.values(build.args ?? {})].flatMap(
      (name) => builders.get(toTag(name) ?? "") ?? [],
    );
  };
  const listDependencies = (key: string): readonly string[] => {
    const service = services[key];
    const listed = isMap(service) ? service["depends_on"] : undefined;
    return isMap(listed) ? Object.keys(listed) : Array.isArray(listed) ? listed.map(String) : [];
  };
  const keys = sortAfter(sortAfter([...builds.keys()], listDependencies), listBases);
  return new Map(keys.flatMap((key) => [...builds].filter(([other]) => other === key)));
}

/** A depth-first topological sort. It ignores the edge that closes a cycle. */
function sortAfter(keys: readonly string[], listEarlier: (key: string) => readonly string[]) {
  const seen = new Set<string>();
  const visit = (key: string): readonly string[] => {
    if (seen.has(key)) return [];
    seen.add(key);
    return [...listEarlier(key).flatMap(visit), key];
  };
  return keys.flatMap(visit);
}

/** Turns a name into a valid image name. */
export function toImageName(name: string): string {
  return (
    name
      .toLowerCase()
      .match(/[a-z0-9]+(?:[._][a-z0-9]+)*/g)
      ?.join("-") ?? "app"
  );
}

function readBuild(
  build: ComposeField,
  image: string,
  { around, contents }: Project,
): ImageBuildOptions {
  checkKeys(build);
  const context = build.at("context").text() ?? ".";
  if (isRemoteBuildContext(context))
    build.at("context").reject("must be a local directory; clone it first");
  const directory = resolve(around.directory, context);
  const file = build.at("dockerfile").text();
  const [platform, another] = build.at("platforms").texts();
  if (another !== undefined)
    build.at("platforms").reject("only one platform per build is supported");
  const secrets = build
    .at("secrets")
    .list()
    .flatMap((item) => {
      const source = secretName(item);
      const found = contents.find(({ kind, key }) => kind === "secrets" && key === source);
      if (found !== undefined) return [[item.at("target").text() ?? source, found.data] as const];
      return item.reject(`secret ${source} must be defined with file or environment`) ?? [];
    });
  return {
    directory,
    file: file === undefined ? undefined : resolve(directory, file),
    inline: build.at("dockerfile_inline").text(),
    tags: [image, ...build.at("tags").texts()],
    args: pairs(build.at("args"), (name) => around.variables.get(name)),
    labels: pairs(build.at("labels"), () => ""),
    secrets: new Map(secrets),
    hosts: inForm(build.at("extra_hosts"), extraHostsToList).texts(),
    target: build.at("target").text(),
    network: build.at("network").text(),
    platform,
    noCache: build.at("no_cache").flag(),
    pull: build.at("pull").flag(),
  };
}

export function isRemoteBuildContext(context: string): boolean {
  return /^(\w+:\/\/|git@)/.test(context);
}

function checkKeys(build: ComposeField): void {
  build.onlyKeys([...SUPPORTED, ...IGNORED, ...UNSUPPORTED], "a build");
  for (const field of IGNORED.map((key) => build.at(key))) {
    if (!field.isAbsent) build.findings.ignore(field.path, "not supported by the builder");
  }
  for (const field of UNSUPPORTED.map((key) => build.at(key))) {
    if (field.tree) field.reject("requires BuildKit; build the image elsewhere and set image");
  }
}

function inForm(
  { findings, path, tree }: ComposeField,
  form: (tree: YamlTree) => YamlTree,
): ComposeField {
  return new ComposeField(findings, path, form(tree ?? null));
}

function pairs(
  field: ComposeField,
  fallback: (name: string) => string | undefined,
): Record<string, string> {
  const entries = inForm(field, pairsToMap)
    .entries()
    .map(([name, value]) => [name, value.text() ?? fallback(name)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function secretName(item: ComposeField): string {
  return (isMap(item.tree) ? item.at("source") : item).text() ?? "";
}

export function keepsImage(service: YamlTree | undefined): boolean {
  return String(readLabels(mapAt(service, "deploy"))["skein.keep-image"]) === "true";
}

/** Replaces builds with their images, and drops the secrets that only builds use. */
export function withBuiltImages(
  { tree, contents }: ResolvedStack,
  images: ReadonlyMap<string, string>,
): ResolvedStack {
  if (!isMap(tree) || images.size === 0) return { tree, contents };
  const fields = new ComposeField(new ComposeDiagnostics(), "", tree).at("services").entries();
  const listSecrets = (field: ComposeField) => field.at("secrets").list().map(secretName);
  const ofTasks = fields.flatMap(([, service]) => listSecrets(service));
  const ofBuilds = fields.flatMap(([, service]) => listSecrets(service.at("build")));
  const isNeeded = (secret: string): boolean =>
    ofTasks.includes(secret) || !ofBuilds.includes(secret);
  const services = fields.map(([key, service]) => {
    const { build: _build, ...rest } = service.map();
    const built = images.get(key);
    // The cluster takes a digest for the user's choice, which overrides `skein.keep-image`.
    const image = keepsImage(service.tree) ? built?.replace(/@.*/, "") : built;
    return [key, image === undefined ? service.tree : { ...rest, image }];
  });
  const secrets = Object.entries(mapAt(tree, "secrets")).filter(([key]) => isNeeded(key));
  return {
    tree: {
      ...tree,
      services: Object.fromEntries(services),
      ...(ofBuilds.length === 0 ? {} : { secrets: Object.fromEntries(secrets) }),
    },
    contents: contents.filter(({ kind, key }) => kind !== "secrets" || isNeeded(key)),
  };
}

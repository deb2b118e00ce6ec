/** Names of container images: `nginx`, `ghcr.io/org/app:v1`, `nginx:latest@sha256:…`. */

export interface ImageReference {
  /** "docker.io", or another with its port. */
  readonly registry: string;
  /** "library/nginx" */
  readonly repository: string;
  readonly tag: string;
  /** "sha256:…" */
  readonly digest?: string;
}

const REFERENCE = /^(.+?)(?::(\w[\w.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?$/;
const LABEL = "[a-z0-9](?:[a-z0-9-]*[a-z0-9])?";
const REGISTRY = new RegExp(`^${LABEL}(?:\\.${LABEL})*(?::\\d{1,5})?$`);
const REPOSITORY = /^[a-z0-9]+(?:(?:\.|__?|-+|\/)[a-z0-9]+)*$/;
/** Docker's own limit of a repository's name. */
const NAME_LENGTH_MAX = 255;

/** Returns undefined if the text is not a valid image reference. */
export function parseImageReference(text: string): ImageReference | undefined {
  if (text.length > 2 * NAME_LENGTH_MAX) return undefined;
  const [, name = "", tag = "latest", digest] = REFERENCE.exec(text) ?? [];
  const slash = name.indexOf("/");
  const first = name.slice(0, Math.max(slash, 0));
  // Docker distinguishes a registry from a path by a dot, a port or "localhost".
  const isRegistry = /[.:]/.test(first) || first === "localhost";
  const registry = isRegistry ? first.toLowerCase() : "docker.io";
  const path = isRegistry ? name.slice(slash + 1) : name;
  const isOfficial = /^(?:index\.)?docker\.io$/.test(registry);
  const repository = isOfficial && !path.includes("/") ? `library/${path}` : path;
  if (!REGISTRY.test(registry) || !REPOSITORY.test(repository)) return undefined;
  if (name.length > NAME_LENGTH_MAX) return undefined;
  const found = { registry: isOfficial ? "docker.io" : registry, repository, tag };
  return digest === undefined ? found : { ...found, digest };
}

/** As people write it, without tag or digest: "nginx". */
export function formatRepository({ registry, repository }: ImageReference): string {
  // A path that begins like a host name needs its registry in front.
  const isShort = registry === "docker.io" && !/^(?:localhost|[^/]*\.[^/]*)\//.test(repository);
  return isShort ? repository.replace(/^library\/(?=[^/]+$)/, "") : `${registry}/${repository}`;
}

/** With its tag: "nginx:latest". */
export function formatImageTag(reference: ImageReference): string {
  return `${formatRepository(reference)}:${reference.tag}`;
}

/** The name that a pull gives the image. As in Docker, a digest overrides the tag. */
export function formatStoredImageName(reference: ImageReference): string {
  const { digest } = reference;
  return digest === undefined
    ? formatImageTag(reference)
    : `${formatRepository(reference)}@${digest}`;
}

/** The tags among `names` that `subject` means. Without a tag it means its whole repository. */
export function findMatchingTags(subject: string, names: readonly string[]): readonly string[] {
  const reference = parseImageReference(subject);
  if (reference === undefined || reference.digest !== undefined) return [];
  if (/:[^/]*$/.test(subject)) return names.filter((name) => name === formatImageTag(reference));
  return names.filter((name) => name.replace(/:[^/:]*$/, "") === formatRepository(reference));
}

/** False for `host`, for bundles, and for text that is not a reference. */
export function isContainerImage(text: string): boolean {
  const reference = parseImageReference(text);
  return (
    reference !== undefined &&
    !/^(?:bundle:[^/]*|(?:host|process):latest)$/.test(formatImageTag(reference))
  );
}

/** The container image that a task's spec names. Undefined for `host` and bundles. */
export function parsePinnedImage(
  text: string,
): { readonly name: string; readonly digest: string } | undefined {
  const at = text.indexOf("@");
  if (at < 0 || !isContainerImage(text)) return undefined;
  return { name: text.slice(0, at), digest: text.slice(at + 1) };
}

/** True if `image` is a tag without a digest, and `pinned` is a version of that tag. */
export function isPinnedTag(pinned: string, image: string): boolean {
  const reference = parseImageReference(image);
  if (reference === undefined || reference.digest !== undefined) return false;
  return parsePinnedImage(pinned)?.name === formatImageTag(reference);
}

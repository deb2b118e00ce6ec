/** Resolves the tags of a stack's services, as `--resolve-image` and `skein.keep-image` ask. */

import { isPinnedTag } from "@skein/common/image/reference";
import { isMap, mapAt, type YamlTree } from "@skein/compose/tree";
import type { ApiClient } from "../../api/client.ts";
import { keepsImage } from "../../stack/builds.ts";
import { pullClusterImage } from "../image/image.ts";
import { LoginHeaders } from "../image/login-headers.ts";
import { findStoredDigest, hasTagMoved } from "../image/resolve-image.ts";
import { buildFilterQuery, callRoute, getServiceName } from "../shared/requests.ts";
import { printNotice } from "../shared/target.ts";

export const RESOLVE_IMAGE_MODES = ["always", "changed", "never"] as const;
export type ResolveImageMode = (typeof RESOLVE_IMAGE_MODES)[number];

interface StackImages {
  readonly tree: YamlTree;
  /** The logins for the registries of all its images. */
  readonly headers: Readonly<Record<string, string>>;
}

export async function resolveStackImages(
  api: ApiClient,
  { name, tree }: { readonly name: string; readonly tree: YamlTree },
  mode: ResolveImageMode,
  what: string,
): Promise<StackImages> {
  const services = Object.entries(mapAt(tree, "services"));
  const logins = new LoginHeaders();
  const headers = logins.forImages(services.flatMap(([, service]) => getImage(service) ?? []));
  if (mode === "never" || !isMap(tree) || services.length === 0) return { tree, headers };

  const deployed = await fetchDeployedImages(api, name, what);
  const uses = services.flatMap(([key, service]) => {
    const image = getImage(service);
    if (image === undefined || !isMap(service)) return [];
    const pinned = deployed.get(`${name}_${key}`) ?? "";
    const isKept = (mode === "changed" || keepsImage(service)) && isPinnedTag(pinned, image);
    return [{ key, service, image, kept: isKept ? pinned : undefined }];
  });

  const movedTags = new Set<string>();
  const refresh = async (image: string): Promise<void> => {
    const users = uses.filter((use) => use.image === image);
    const isFollowed = users.some(({ kept }) => kept === undefined);
    const login = logins.forImage(image);
    if (mode === "changed" && !isFollowed) return;
    if (!(await hasTagMoved(api, image, login, what))) return;
    if (isFollowed) await pullClusterImage(api, image, login);
    movedTags.add(image);
  };
  // All at once, so that a registry's outage costs one timeout.
  await Promise.all([...new Set(uses.map(({ image }) => image))].map(refresh));

  const resolved = Object.fromEntries(services);
  // A service keeps its image even if the tag has been built again, or pulled for another.
  for (const { key, service, image, kept } of uses) {
    if (kept === undefined) continue;
    const isOutdated = !kept.endsWith(`@${await findStoredDigest(api, image, what)}`);
    if (isOutdated) resolved[key] = { ...service, image: kept };

    if (movedTags.has(image) || (isOutdated && keepsImage(service))) {
      const remedy = `To update it: skein service update --image ${image} ${name}_${key}`;
      printNotice(`service ${name}_${key} keeps its image, although its tag has moved. ${remedy}`);
    }
  }
  return { tree: { ...tree, services: resolved }, headers };
}

function getImage(service: YamlTree): string | undefined {
  return isMap(service) && typeof service["image"] === "string" ? service["image"] : undefined;
}

/** The image of each of the stack's services, by service name. */
async function fetchDeployedImages(
  api: ApiClient,
  stack: string,
  what: string,
): Promise<ReadonlyMap<string, string | undefined>> {
  const query = buildFilterQuery([`label=com.docker.stack.namespace=${stack}`], what);
  const services = await callRoute(api, "GET /services", what, { query });
  return new Map(
    services.map((found) => [getServiceName(found), found.Spec.TaskTemplate?.ContainerSpec?.Image]),
  );
}

/** Resolves an image name in a spec to the stored image that it refers to now. */
import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { formatBundleReference, parseBundleReference } from "@skein/common/bundle/reference";
import { bundleId } from "@skein/common/ids";
import { findImage, pinImageName } from "@skein/common/image/catalog";
import {
  formatStoredImageName,
  isPinnedTag,
  parseImageReference,
} from "@skein/common/image/reference";
import { ok } from "@skein/common/result";
import type { StackService } from "@skein/compose/service";
import { isList, isMap, type YamlTree } from "@skein/compose/tree";
import type { ClusterView } from "../store/view.ts";

export interface ImagePin {
  /** "nginx:latest@sha256:…" */
  readonly image: string;
  /** The platforms for which the image is stored. */
  readonly platforms: readonly string[];
}

export function pinImage(view: ClusterView, image: string): Checked<ImagePin> {
  const reference = parseImageReference(image);
  if (reference === undefined) return badRequest(`invalid image reference ${image}`);
  const found = findImage(view.images.list(), image);
  if (found !== undefined) {
    return ok({
      image: pinImageName(image, found),
      platforms: found.variants.map(({ platform }) => platform),
    });
  }
  const name = formatStoredImageName(reference);
  return apiError(
    404,
    "image-not-found",
    `image ${name} is not in this cluster\nRun: skein image pull ${name} (or docker load)`,
  );
}

/** Returns `current` if the tag `image` has moved from it only for other platforms. */
export function keepEqualImage(view: ClusterView, image: string, current: string): string {
  if (!isPinnedTag(current, image)) return image;
  const [old, now] = [current, image].map((name) => findImage(view.images.list(), name)?.variants);
  const isEqual = now?.every(({ config }) => old?.some((variant) => variant.config === config));
  return isEqual ? current : image;
}

/** A stack's revision keeps digests, so that a rollback does not follow a tag that has moved. */
export function pinComposeImages(
  view: ClusterView,
  compose: YamlTree,
  planned: readonly StackService[],
): YamlTree {
  const services = isMap(compose) ? compose["services"] : undefined;
  if (!isMap(compose) || !isMap(services)) return compose;
  const pinned = Object.entries(services).map(([name, service]) => {
    if (!isMap(service)) return [name, service];
    const image = planned.find(({ key }) => key === name)?.container["Image"] ?? service["image"];
    const pin = pinImage(view, String(image));
    const { volumes } = service;
    const mounts = isList(volumes) && { volumes: volumes.map((one) => pinMount(view, one)) };
    return [name, { ...service, ...(pin.ok && { image: pin.value.image }), ...mounts }];
  });
  return { ...compose, services: Object.fromEntries(pinned) };
}

function pinMount(view: ClusterView, mount: YamlTree): YamlTree {
  if (!isMap(mount) || mount["type"] !== "image") return mount;
  const named = parseBundleReference(String(mount["source"]));
  const digest = named && view.bundles.get(bundleId(named.name))?.versions[0]?.digest;
  if (named === undefined || digest === undefined) return mount;
  return { ...mount, source: formatBundleReference({ digest, ...named }) };
}

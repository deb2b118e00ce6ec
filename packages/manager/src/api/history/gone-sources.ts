/** Finds the revisions and versions whose images or bundles the cluster has evicted. */
import { parseBundleReference } from "@skein/common/bundle/reference";
import { bundleId } from "@skein/common/ids";
import { parsePinnedImage } from "@skein/common/image/reference";
import type { ServiceSpec } from "@skein/common/model/service";
import { decodeJson } from "@skein/common/schema";
import * as v from "valibot";
import { checkBundleExists } from "../../store/bundle-uses.ts";
import { checkImageExists } from "../../store/image-uses.ts";
import type { ClusterView } from "../../store/view.ts";

const imageMountSchema = v.object({ type: v.literal("image"), source: v.string() });
const composeSchema = v.object({
  services: v.record(
    v.string(),
    v.object({ image: v.nullish(v.string(), ""), volumes: v.nullish(v.array(v.unknown()), []) }),
  ),
});

export function lacksImage(view: ClusterView, spec: ServiceSpec): boolean {
  return !checkImageExists(view, spec).ok || !checkBundleExists(view, spec).ok;
}

/** `compose` is a revision's stored text. Returns the keys of services in it. */
export function listServicesWithoutImage(view: ClusterView, compose: string): readonly string[] {
  const services = Object.entries(decodeJson(composeSchema, compose)?.services ?? {});
  return services.flatMap(([key, { image, volumes }]) => {
    const mounted = volumes.flatMap((mount) => (v.is(imageMountSchema, mount) ? mount.source : []));
    return [image, ...mounted].some((source) => isGone(view, source)) ? key : [];
  });
}

function isGone(view: ClusterView, reference: string): boolean {
  const bundle = parseBundleReference(reference);
  if (bundle?.digest !== undefined) {
    const versions = view.bundles.get(bundleId(bundle.name))?.versions ?? [];
    return !versions.some(({ digest }) => digest === bundle.digest);
  }

  const image = parsePinnedImage(reference);
  return image !== undefined && view.images.get(image.digest) === undefined;
}

/** Which services and stacks need an image. Their history counts: a rollback must find it. */
import type { ImageCatalog } from "@skein/common/image/catalog";
import { parsePinnedImage } from "@skein/common/image/reference";
import { hasFeature } from "@skein/common/model/features";
import type { ServiceSpec } from "@skein/common/model/service";
import { ok, type Result } from "@skein/common/result";
import { listServiceSpecs } from "./bundle-uses.ts";
import type { CommandError } from "./command.ts";
import { rejectCommand } from "./errors.ts";
import type { ClusterView } from "./view.ts";

export function buildImageCatalog(view: ClusterView): ImageCatalog {
  return { images: view.images.list(), usersOf: (id) => imageUsers(view, id) };
}

function imageUsers(view: ClusterView, id: string): readonly string[] {
  const services = view.services
    .list()
    .filter(
      (service) =>
        service.removed !== true &&
        listServiceSpecs(service).some(({ task }) => task.process.image.endsWith(id)),
    );
  const stacks = view.stacks
    .list()
    .filter(({ revisions }) => revisions.some(({ compose }) => compose.includes(id)));
  return [
    ...services.map(({ spec }) => `service ${spec.name}`),
    ...stacks.map(({ name }) => `stack ${name}`),
  ];
}

/** Earlier command versions accepted any image, and their logs must replay as they did. */
export function checkImageExists(
  view: ClusterView,
  spec: ServiceSpec,
): Result<undefined, CommandError> {
  const image = hasFeature(view.cluster, "images")
    ? parsePinnedImage(spec.task.process.image)
    : undefined;
  if (image === undefined || view.images.get(image.digest) !== undefined) return ok(undefined);
  return rejectCommand(
    "image-not-found",
    `image ${image.name} is no longer in this cluster: pull, load or build it again`,
  );
}

/** Decides whether a deployed service follows its image's tag. */

import { isPinnedTag, parsePinnedImage } from "@skein/common/image/reference";
import { isWritableBind } from "@skein/common/model/mount";
import { isJob } from "@skein/common/model/service-mode";
import { STACK_IMAGE_LABEL } from "@skein/compose/engine-spec";
import type { StackService } from "@skein/compose/service";
import { listReportedMounts } from "../../backups/mount-list.ts";
import type { ClusterView } from "../../store/view.ts";
import { keepEqualImage } from "../find-image.ts";
import type { WantedService } from "./plan-order.ts";
import type { StackRequest } from "./types.ts";

export function withKeptImage(
  view: ClusterView,
  request: StackRequest,
  service: StackService,
): StackService {
  const spec = view.serviceByName(`${request.name}_${service.key}`)?.spec;
  if (spec === undefined || !parsePinnedImage(spec.task.process.image)) return service;
  const current = spec.task.process.image;
  const lastNamed = spec.labels[STACK_IMAGE_LABEL] ?? current;

  // A revision has digests that its file did not name. Returning to it must not restart a
  // database whose image was updated by hand.
  const ignoresDigest =
    request.revision && spec.labels["skein.keep-image"] === "true" && !lastNamed.includes("@");
  const named = ignoresDigest ? service.image.replace(/@.*/, "") : service.image;
  const isKept =
    service.deploy.labels["skein.keep-image"] === "true" && isPinnedTag(current, named);
  if (!isKept && keepEqualImage(view, service.image, current) !== current) return service;

  // `image` becomes a label, and a digest in it would count as a change (K1).
  const image = service.image.includes("@") ? lastNamed : service.image;
  return { ...service, image, container: { ...service.container, Image: current } };
}

export function adviseOnMovedTag(
  view: ClusterView,
  { found, command: { spec } }: WantedService,
): readonly string[] {
  const { image, mounts = [] } = spec.task.process;
  const before = found?.spec.task.process.image ?? image;
  const tag = spec.labels[STACK_IMAGE_LABEL] ?? "";
  if (before === image || !isPinnedTag(before, tag) || isJob(spec.mode)) return [];

  const hasData =
    mounts.some((mount) => (mount.kind === "volume" ? !mount.readOnly : isWritableBind(mount))) ||
    listReportedMounts(view).some(({ lostWith }) => lostWith === spec.name);
  if (!hasData) return [];
  return [
    `service ${spec.name} has data, and restarts because the tag ${tag} has moved. To keep its ` +
      'image until the file names another, add to deploy.labels: skein.keep-image: "true"',
  ];
}

/** Decides which of the app's dependencies get a cut, and names those that get none. Pure. */
import { isSameLink } from "@skein/common/model/link-faults";
import type { Dependency } from "../local/dependencies.ts";
import type { Fault } from "./plan.ts";
import type { Untested } from "./reach.ts";

/** Two services that use each other have one link. */
export function listLinkFaults(
  services: readonly string[],
  seen: readonly Dependency[],
): readonly Fault[] {
  return seen
    .filter(({ service, unreachable }) => services.includes(service) && !unreachable)
    .filter((link, at, all) => all.findIndex((other) => isSameLink(other, link)) === at)
    .map(({ service, peer }) => ({ kind: "cut-link", service, dependency: peer }));
}

/** `before` are those from which the faults were planned, and `after` those at the run's end. */
export function listUncutLinks(
  before: readonly Dependency[],
  after: readonly Dependency[],
): readonly Untested[] {
  const isNew = (link: Dependency): boolean => !before.some((other) => isSameLink(other, link));
  const late = { cause: "they began after the faults were planned", remedy: "Run it again." };
  const uncut = [...before, ...after].flatMap((link): Untested[] => {
    const obstacle = link.unreachable ?? (isNew(link) ? late : undefined);
    if (!obstacle) return [];
    const cause = `no fault cut its connections to ${link.peer}, because ${obstacle.cause}`;
    return [{ service: link.service, cause, remedy: obstacle.remedy }];
  });
  return [...new Map(uncut.map((each) => [`${each.service} ${each.cause}`, each])).values()];
}

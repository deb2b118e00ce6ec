/** GET /skein/v1/stacks: stored stacks, and those that exist only as a label on services. */

import type { StackResponse, StackSummary } from "@skein/common/api/skein-responses";
import { formatWallTime } from "@skein/common/api/time";
import { isSupervised, mayRollBack, STACK_LABEL, type Stack } from "@skein/common/model/stack";
import type { ClusterView } from "../../store/view.ts";
import { listServicesWithoutImage } from "../history/gone-sources.ts";
import { formatTimestamp } from "./precedence.ts";
import { belongsToStack } from "./types.ts";

export function listStacks(view: ClusterView): readonly StackSummary[] {
  const names = new Set(view.stacks.list().map(({ name }) => name));
  for (const service of view.services.list()) {
    const name = service.spec.labels[STACK_LABEL];
    if (name !== undefined && service.removed !== true) names.add(name);
  }
  return [...names].sort().map((name) => summary(view, name));
}

function summary(view: ClusterView, name: string): StackSummary {
  const stack = view.stacks.list().find((row) => row.name === name);
  const services = view.services.list().filter((service) => {
    return service.removed !== true && belongsToStack(name, service.spec.labels);
  });
  return {
    Name: name,
    Services: services.length,
    // A stack that exists only as a label has no revisions.
    Revision: stack?.revisions.at(-1)?.number ?? 0,
    UpdatedAt: stack === undefined ? "" : formatWallTime(stack.updatedAt),
  };
}

export function stackToJson(view: ClusterView, stack: Stack): StackResponse {
  const describeGone = (compose: string): { ImagesGone?: string[] } => {
    const services = listServicesWithoutImage(view, compose);
    return services.length > 0 ? { ImagesGone: [...services] } : {};
  };
  return {
    ID: stack.id,
    Name: stack.name,
    Version: { Index: stack.version },
    CreatedAt: formatWallTime(stack.createdAt),
    UpdatedAt: formatWallTime(stack.updatedAt),
    ...(mayRollBack(stack) && { MayReturn: true }),
    ...(isSupervised(stack) && { Supervised: true }),
    Revisions: stack.revisions.map(
      ({ number, at, note, started, compose, files, abandoned, outcome, failure, ...seen }) => ({
        Number: number,
        At: formatWallTime(at),
        Note: note,
        ...(started && { Started: formatTimestamp(started) }),
        // Safe to parse: the stored text came from `JSON.stringify`.
        Compose: JSON.parse(compose) as unknown,
        Files: files.map(({ kind, key, name }) => ({ Kind: kind, Key: key, Name: name })),
        ...(abandoned && { Abandoned: true }),
        ...(outcome && { Outcome: outcome }),
        ...(failure && { Failure: failure }),
        ...(seen.site && { Site: seen.site }),
        ...(seen.requests && { Requests: seen.requests }),
        ...describeGone(compose),
      }),
    ),
  };
}

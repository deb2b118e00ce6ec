/** Decides which volumes `skein stack rm --volumes` keeps. */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { ListedSet } from "@skein/common/api/volume-set-responses";

type Copy = Pick<ListedCopy, "volume" | "services" | "slots">;

/** The lists are empty if the stack is already removed. */
interface Stack {
  readonly name: string;
  readonly services: readonly string[];
  readonly external: readonly (string | undefined)[];
}

/** What a volume's node reports. A restored volume has the values of its source. */
interface Origin {
  readonly stack?: string | undefined;
  readonly createdAs?: string | undefined;
}

export function hasStackPrefix(stack: string, names: readonly string[]): boolean {
  return names.some((name) => name.startsWith(`${stack}_`));
}

/** Without the origin's stack, undefined means only that the managers know no reason. */
export function explainKept(
  stack: Stack,
  { volume, services, slots }: Copy,
  origin: Origin = {},
): string | undefined {
  if (stack.external.includes(volume)) return "it is external";
  const other = services.find((service) => !stack.services.includes(service));
  if (other !== undefined) return `service ${other} names it`;

  if (origin.stack === undefined) return undefined;
  if (origin.stack !== stack.name) return `it comes from stack ${origin.stack}`;

  const isMountedByStack = services.length > 0;
  if (isMountedByStack || origin.createdAs === volume) return undefined;
  if (origin.createdAs !== undefined) return `it was restored from ${origin.createdAs}`;

  // An earlier release did not record the name. Only a use by the stack tells it from a copy.
  return hasStackPrefix(stack.name, slots) ? undefined : "it may be a restored copy";
}

/** The stack's volumes of which only retired copies are left. No node reports their labels. */
export function listRetiredOnly(stack: Stack, sets: readonly ListedSet[]): readonly string[] {
  return sets
    .filter(({ fault, services }) => fault && services.every((one) => stack.services.includes(one)))
    .filter(({ slots }) => hasStackPrefix(stack.name, slots))
    .flatMap(({ retired }) => retired.flatMap((copy) => (copy.isStandby ? [] : copy.volumes)))
    .filter((volume) => !stack.external.includes(volume));
}

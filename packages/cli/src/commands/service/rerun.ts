/** Warns of what `skein run` would replace, besides the code, in a service that exists. */
import { existsSync, realpathSync } from "node:fs";
import type { ApiServiceSpec } from "@skein/common/api/objects";
import { getVariableName } from "./flags/builders.ts";

/** Not below `skein.`, where managers report an unknown label as a problem. */
export const SOURCE_DIRECTORY_LABEL = "io.skein.directory";

/** Returns undefined if both specs come from one directory. */
export function describeOtherSource(
  current: ApiServiceSpec,
  next: ApiServiceSpec,
): string | undefined {
  const source = findSourceDirectory(current);
  if (source === findSourceDirectory(next)) return undefined;
  const origin = source === undefined ? "may come from another directory" : `comes from ${source}`;
  return (
    `Warning: --watch replaces ${current.Name}, which ${origin}. ` +
    "To run both, use another --name."
  );
}

/** A real path, if it exists. */
export function findSourceDirectory({ Labels, TaskTemplate }: ApiServiceSpec): string | undefined {
  const path = Labels?.[SOURCE_DIRECTORY_LABEL] ?? TaskTemplate?.ContainerSpec?.Dir;
  return path !== undefined && existsSync(path) ? realpathSync(path) : path;
}

/** They cannot be kept, because scripts remove a variable by leaving it out. */
export function describeDroppedVariables(
  current: ApiServiceSpec,
  next: ApiServiceSpec,
): string | undefined {
  const listNames = ({ TaskTemplate }: ApiServiceSpec): readonly string[] =>
    (TaskTemplate?.ContainerSpec?.Env ?? []).map(getVariableName);
  // A task with a published port gets `PORT` anyway.
  const kept = [...listNames(next), ...(next.EndpointSpec?.Ports?.length ? ["PORT"] : [])];
  const dropped = listNames(current).filter((name) => !kept.includes(name));
  if (dropped.length === 0) return undefined;
  return (
    `Warning: this unsets ${dropped.join(", ")}. ` +
    "To keep a variable, repeat its -e or --env-file."
  );
}

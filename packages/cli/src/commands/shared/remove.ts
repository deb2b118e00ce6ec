/** `rm` for every kind of object. As in Docker, a wrong name does not stop the other removals. */
import type { ApiClient, ApiRequest } from "../../api/client.ts";
import { listAt } from "../../api/json-path.ts";
import { connectApi, toCommandError } from "./requests.ts";
import { CommandError, type GlobalFlags, print, printJson, printNotice } from "./target.ts";

export interface RemovableKind {
  readonly noun: string;
  /** The path of the object with this name. */
  readonly path: (name: string) => string;
  readonly query?: ApiRequest["query"];
}

export function createPathBuilder(collection: string): RemovableKind["path"] {
  return (name) => `${collection}/${encodeURIComponent(name)}`;
}

export async function removeObjects(
  kind: RemovableKind,
  names: readonly string[],
  flags: GlobalFlags,
): Promise<void> {
  const api = await connectApi(flags, `remove ${kind.noun} ${names.join(", ")}`);
  await removeEachObject(api, kind, names, flags.json === true ? () => undefined : print);
  if (flags.json === true) printJson({ removed: names });
}

/** Throws all errors at the end, or immediately if the cluster is unavailable. */
export async function removeEachObject(
  api: Pick<ApiClient, "call">,
  { noun, path, query = {} }: RemovableKind,
  names: readonly string[],
  onRemoved: (name: string) => void,
): Promise<void> {
  const errors: string[] = [];
  for (const name of names) {
    const response = await api.call({ method: "DELETE", path: path(name), query });
    if (response.ok) {
      for (const warning of listAt(response.value, "Warnings")) printNotice(String(warning));
      onRemoved(name);
      continue;
    }
    errors.push(toCommandError(response.error, `remove ${noun} ${name}`).message);
    const { status } = response.error;
    if (status < 400 || status >= 500) break;
  }
  if (errors.length > 0) throw new CommandError(errors.join("\n"));
}

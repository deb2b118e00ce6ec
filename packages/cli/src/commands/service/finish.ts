/** The flags and the final step that all commands that change services share. */
import { callRoute, connectApi, getServiceName } from "../shared/requests.ts";
import { findLocalCluster, type GlobalFlags, print, printJson } from "../shared/target.ts";
import { waitForService } from "./converge.ts";
import { waitForLocalService } from "./fixed-port.ts";
import type { SecretConfigFlags } from "./flags/secret-config.ts";
import { formatSelfCommand } from "./self-command.ts";

export type ServiceCommandFlags = GlobalFlags &
  SecretConfigFlags & {
    readonly name?: string;
    readonly workdir?: string;
    readonly detach?: boolean;
    readonly quiet?: boolean;
    readonly bundle?: string;
    readonly rollback?: boolean;
    /** The service's logs are already on the screen. */
    readonly watch?: boolean;
  };

export const DETACH_OPTION = [
  "-d, --detach",
  "Exit immediately instead of waiting for the tasks to run",
] as const;
export const QUIET_OPTION = ["-q, --quiet", "Do not show progress"] as const;
export const BUNDLE_OPTION = [
  "--bundle <dir>",
  "Upload this directory to the cluster and run the tasks in it",
] as const;

/** Waits for the services to run, unless --detach is given, and prints their URLs. */
export async function finishServiceCommand(
  flags: ServiceCommandFlags,
  ids: readonly string[],
  { isFresh = false }: { readonly isFresh?: boolean } = {},
): Promise<void> {
  const done: { readonly id: string; readonly name: string }[] = [];
  for (const id of ids) {
    const api = await connectApi(flags, `watch service ${id}`);
    const name = getServiceName(
      await callRoute(api, "GET /services/{id}", `watch service ${id}`, { id }),
    );
    done.push({ id, name });
    if (flags.detach === true) {
      if (flags.json !== true) print(id);
      continue;
    }
    const options = {
      api,
      id,
      name,
      quiet: flags.quiet === true,
      isFollowed: flags.watch === true,
      isSpecNew: flags.rollback !== true,
    };
    const local = findLocalCluster(flags);
    const running = await (local === undefined
      ? waitForService(options)
      : waitForLocalService(
          { ...options, localCommand: formatSelfCommand(flags) },
          local.file,
          isFresh,
        ));
    if (flags.json !== true) print(`${name} is ${running.text}`);
  }
  if (flags.json === true) printJson(done.length === 1 ? done[0] : done);
}

/** Applies the options of `skein up` to a running cluster, in its launcher. */
import { fail, ok, type Result } from "@skein/common/result";
import { advertiseCluster } from "./advertise.ts";
import type { ClusterChange } from "./control.ts";
import { dropRemovedNodes, growCluster } from "./grow.ts";
import type { Launcher } from "./launcher.ts";

/** Returns notices for the user. Only a change of nodes needs a leader. */
export function changeCluster(
  launcher: Launcher,
  stateDir: string,
  { advertise, listen, dropsRemoved, ...size }: ClusterChange,
): Promise<Result<readonly string[], string>> {
  return launcher.inTurn(async () => {
    const failed = advertise && (await advertiseCluster(launcher, stateDir, advertise));
    if (failed) return fail(failed);
    if (listen !== undefined) launcher.listenAt(listen);

    const dropped = dropsRemoved ? await dropRemovedNodes(launcher, stateDir) : [];
    const grown = await growCluster(launcher, stateDir, size);
    return grown.ok ? ok([...dropped, ...grown.value]) : grown;
  });
}

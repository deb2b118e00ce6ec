/** Applies the options of `skein up` to a running cluster, in its launcher. */
import { fail, type Result } from "@skein/common/result";
import { advertiseCluster } from "./advertise.ts";
import type { ClusterChange } from "./control.ts";
import { growCluster } from "./grow.ts";
import type { Launcher } from "./launcher.ts";

/** Returns notices for the user. */
export function changeCluster(
  launcher: Launcher,
  stateDir: string,
  { advertise, listen, ...size }: ClusterChange,
): Promise<Result<readonly string[], string>> {
  return launcher.inTurn(async () => {
    const failed = advertise && (await advertiseCluster(launcher, stateDir, advertise));
    if (failed) return fail(failed);
    if (listen !== undefined) launcher.listenAt(listen);
    return growCluster(launcher, stateDir, size);
  });
}

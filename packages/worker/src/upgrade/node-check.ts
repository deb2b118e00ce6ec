/** Probes Node.js for an upgrade, with the code of the version that the node is about to run. */
import { formatMachineFault } from "@skein/common/model/machine-fault";
import { explainNodeProbe } from "@skein/common/preflight/node-apis";
import type { Installation } from "@skein/common/system/install/installation";
import { checkNodeRestart, probeNodeApis } from "@skein/common/system/preflight/node-probe";
import { UPGRADE_WARNING_PREFIX } from "./begin-upgrade.ts";

/** Returns why the node must not restart. Otherwise prints what it will lack, for `checkLoads`. */
export async function checkNodeForUpgrade(installation: Installation): Promise<string | undefined> {
  const settings = installation.settings();
  if (settings === undefined) return undefined;
  const probed = await probeNodeApis();
  const refusal = await checkNodeRestart(probed, settings.dataDir);
  if (refusal !== undefined) return formatMachineFault(refusal);

  const { faults, notes } = explainNodeProbe(probed);
  for (const fault of [...faults, ...notes])
    process.stderr.write(`${UPGRADE_WARNING_PREFIX}${formatMachineFault(fault)}\n`);
  return undefined;
}

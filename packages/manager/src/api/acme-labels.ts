/** Checks that every manager can read the cluster's ACME settings. */
import { type Checked, unsupported } from "@skein/common/api/api-error";
import { ACME_RENEWAL_LABEL, ACME_SELF_CHECK_LABEL } from "@skein/common/model/acme-settings";
import type { Cluster } from "@skein/common/model/cluster";
import { ok } from "@skein/common/result";

const ACME_MODES_COMMAND_VERSION = 11;

/** An older leader would refuse every later update of the swarm for the label it does not know. */
export function checkAcmeLabels(
  { clusterVersion }: Pick<Cluster, "clusterVersion">,
  sent: Readonly<Record<string, string>>,
): Checked<void> {
  const label = [ACME_SELF_CHECK_LABEL, ACME_RENEWAL_LABEL].find((name) => name in sent);
  if (label === undefined || clusterVersion >= ACME_MODES_COMMAND_VERSION) return ok(undefined);
  return unsupported(`Cannot set ${label}: a manager runs an earlier release\nRun: skein upgrade`);
}

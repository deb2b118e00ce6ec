/** Checks that every manager can read the cluster's ACME settings. */
import { type Checked } from "@skein/common/api/api-error";
import { ACME_RENEWAL_LABEL, ACME_SELF_CHECK_LABEL } from "@skein/common/model/acme-settings";
import type { Cluster } from "@skein/common/model/cluster";
import { ok } from "@skein/common/result";
import { requireFeature } from "./require-feature.ts";

export function checkAcmeLabels(
  cluster: Pick<Cluster, "clusterVersion">,
  sent: Readonly<Record<string, string>>,
): Checked<void> {
  const label = [ACME_SELF_CHECK_LABEL, ACME_RENEWAL_LABEL].find((name) => name in sent);
  return label === undefined ? ok(undefined) : requireFeature(cluster, "acmeModes", `set ${label}`);
}

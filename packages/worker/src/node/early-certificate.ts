/**
 * Replaces a worker's certificate that is not valid yet, because its issuer's clock was ahead. All
 * clocks may be behind now instead. So the old one is kept, and returns if only it is valid.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { listCertifiedAddresses } from "@skein/common/model/node-config";
import { fail, type Result } from "@skein/common/result";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { callRejoin } from "@skein/common/system/tls/ca-client";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { installCertificate } from "@skein/common/system/tls/rejoin";
import { isValidAt } from "@skein/common/trust/expiry";
import type { NodeContext } from "./context.ts";

/** Undefined if there is nothing to do. A manager replaces its own certificate. */
export async function replaceEarlyCertificate(
  { stateDir, config, clock }: Pick<NodeContext, "stateDir" | "config" | "clock">,
  identity: NodeIdentity,
  listManagers: () => readonly string[],
): Promise<Result<NodeIdentity, string> | undefined> {
  if (identity.role !== "worker" || isValidAt(identity, clock.wall())) return undefined;
  const directory = join(stateDir, "identity");
  const kept = join(directory, "early.crt");
  if (existsSync(kept)) {
    const pems = { caPem: identity.caPem, certificatePem: readFileSync(kept, "utf8") };
    const restored = installCertificate(directory, identity, pems, clock.wall());
    if (restored.ok) return restored;
  }
  if (clock.wall() > identity.notAfter) return undefined;

  const request = { token: "", addresses: listCertifiedAddresses(config) };
  let reason = "no manager is known";
  for (const manager of listManagers()) {
    const issued = await callRejoin(identity, manager, request);
    if (issued.ok) {
      replaceFile(kept, identity.certificatePem);
      return installCertificate(directory, identity, issued.value, clock.wall());
    }
    reason = issued.error.message;
  }
  return fail(reason);
}

/** What a worker process does about an expired certificate: it reports it, and serves a rejoin. */

import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { fail } from "@skein/common/result";
import { msUntilNextTick } from "@skein/common/system/system-clock";
import { type NodeIdentity, readNodeIdentity } from "@skein/common/system/tls/identity";
import { IdentityWatcher } from "@skein/common/system/tls/identity-watcher";
import { serveRejoin } from "@skein/common/system/tls/rejoin";
import { findOwnExpiryProblems } from "@skein/common/trust/expiry";
import type { Worker } from "../agent/worker.ts";
import type { WorkerApiDeps } from "../api/server.ts";
import type { CertificateRenewer } from "./certificate-renewer.ts";
import type { NodeContext } from "./context.ts";
import { replaceEarlyCertificate } from "./early-certificate.ts";
import type { HostWatcher } from "./host-watcher.ts";
import { waitUntilConnected } from "./membership.ts";

const VALIDITY_CHECK_MS = 2000;

export function watchExpiry(
  context: NodeContext,
  renewer: CertificateRenewer,
  worker: Worker,
  machine: HostWatcher,
): NonNullable<WorkerApiDeps["expiry"]> & { readonly close: () => void } {
  const { stateDir, config, clock, log } = context;
  const directory = join(stateDir, "identity");
  const wall = () => clock.wall();
  const watcher = new IdentityWatcher({ directory, changed: (next) => renewer.adopt(next) });
  // The manager process may have replaced the certificate since this process read it.
  const stored = readNodeIdentity(directory);
  if (stored.ok) renewer.adopt(stored.value);
  const rejoined = async (identity: NodeIdentity, managers: readonly string[]): Promise<void> => {
    renewer.adopt(identity);
    const known = worker.info().managers;
    if (managers.some((address) => known.includes(address)))
      return waitUntilConnected(worker, stateDir);
    machine.replaceManagers(managers);
  };
  let isClosed = false;
  let lastFailure = "";
  const poll = async (): Promise<void> => {
    if (isClosed) return;
    const managers = () => worker.info().managers;
    const next = await replaceEarlyCertificate(context, renewer.identity, managers).catch(
      (error: unknown) => fail(errorMessage(error)),
    );
    if (next?.ok) renewer.adopt(next.value);
    else if (next && next.error !== lastFailure) {
      lastFailure = next.error;
      log.write("warn", "certificate is not valid yet", { reason: next.error });
    }
    setTimeout(poll, msUntilNextTick(VALIDITY_CHECK_MS)).unref();
  };
  void poll();
  const hint = (addresses: readonly string[]): void => worker.finder.hint(addresses);
  return {
    problems: () => {
      const { identity } = renewer;
      return findOwnExpiryProblems({ ...config, role: identity.role }, identity, wall());
    },
    rejoin: (body) =>
      serveRejoin(
        { directory, config, identity: renewer.identity, wall, log, rejoined, hint },
        body,
      ),
    close: () => {
      isClosed = true;
      watcher.close();
    },
  };
}

/** What a worker process does about an expired certificate: it reports it, and serves a rejoin. */
import { join } from "node:path";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { IdentityWatcher } from "@skein/common/system/tls/identity-watcher";
import { serveRejoin } from "@skein/common/system/tls/rejoin";
import { findOwnExpiryProblems } from "@skein/common/trust/expiry";
import type { Worker } from "../agent/worker.ts";
import type { WorkerApiDeps } from "../api/server.ts";
import type { WorkerAdapters } from "./adapters.ts";
import type { CertificateRenewer } from "./certificate-renewer.ts";
import type { HostWatcher } from "./host-watcher.ts";
import { waitUntilConnected } from "./membership.ts";

/** The node starts again this long after a rejoin, so that the response leaves first. */
const RESTART_DELAY_MS = 100;

export interface ExpiryParts {
  readonly renewer: CertificateRenewer;
  readonly worker: Worker;
  readonly machine: HostWatcher;
}

export function watchExpiry(
  host: { readonly stateDir: string; readonly move: () => Promise<void> },
  { config, clock, log }: WorkerAdapters,
  { renewer, worker, machine }: ExpiryParts,
): NonNullable<WorkerApiDeps["expiry"]> & { readonly close: () => void } {
  const directory = join(host.stateDir, "identity");
  const wall = () => clock.wall();
  const watcher = new IdentityWatcher({ directory, changed: (next) => renewer.adopt(next) });
  const rejoined = async (identity: NodeIdentity, managers: readonly string[]) => {
    renewer.adopt(identity);
    const known = worker.info().managers;
    if (managers.some((address) => known.includes(address)))
      return waitUntilConnected(worker, host.stateDir);
    // Every manager was replaced or has moved. The agent reads their addresses at its start.
    machine.setManagers(managers);
    setTimeout(() => void host.move(), RESTART_DELAY_MS);
  };
  return {
    problems: () => {
      const { identity } = renewer;
      return findOwnExpiryProblems({ ...config, role: identity.role }, identity, wall());
    },
    rejoin: (body) =>
      serveRejoin({ directory, config, identity: renewer.identity, wall, log, rejoined }, body),
    close: () => watcher.close(),
  };
}

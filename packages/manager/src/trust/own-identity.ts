/** Keeps a manager's identity current: follows the files, and replaces an expired certificate. */
import type { Clock } from "@skein/common/io/clock";
import type { ClusterTrust } from "@skein/common/model/trust";
import type { Reply } from "@skein/common/system/http/reply";
import { readCaBootstrap } from "@skein/common/system/tls/ca-seed";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { IdentityWatcher } from "@skein/common/system/tls/identity-watcher";
import { serveRejoin } from "@skein/common/system/tls/rejoin";
import type { ReplicationAccess } from "../replication/shell/access.ts";
import type { CaServer } from "./ca-server.ts";
import type { MemberCheck, ShownExpiry } from "./member-check.ts";
import { findOwnAuthority } from "./own-authority.ts";
import { SelfRenewal } from "./self-renewal.ts";

export interface OwnIdentityDeps {
  readonly directory: string;
  readonly identity: NodeIdentity;
  readonly clock: Clock;
  readonly backend: ReplicationAccess;
  readonly trust: CaServer;
  readonly check: MemberCheck;
  readonly hint: (addresses: readonly string[]) => void;
  /** From `listUnappliedTrusts`, at the start. */
  readonly unapplied: readonly ClusterTrust[];
  /** Sets the identity for links to other nodes, which may be self-issued. */
  readonly show: (identity: NodeIdentity) => void;
  /** Called with every identity that a leader has issued. */
  readonly changed: (identity: NodeIdentity) => void;
}

export interface OwnIdentity {
  /** For the status: this node's certificate, and the nodes that were refused for theirs. */
  report(): {
    readonly own: NodeIdentity;
    readonly isSelfIssued: boolean;
    readonly refused: ReadonlyMap<string, ShownExpiry>;
  };
  /** Serves `POST /swarm/join`: address hints, or a certificate that this manager cannot renew. */
  rejoin(body: Buffer): Promise<Reply>;
}

export function followOwnIdentity(deps: OwnIdentityDeps): OwnIdentity {
  const { directory, clock, backend, trust, unapplied } = deps;
  const { config, log, view } = backend;
  const authority = (identity: NodeIdentity) => {
    const trusts = [...unapplied, ...(view.cluster?.trust ? [view.cluster.trust] : [])];
    const sources = { keyring: trust.keyring, trusts, seed: readCaBootstrap(directory) };
    return findOwnAuthority(sources, identity, clock.wall());
  };
  const renewal = new SelfRenewal({
    ...deps,
    config,
    log,
    authority,
    hasLeader: () => backend.status().leader !== undefined,
    askLeader: (request) => trust.askLeader(request),
    show: (identity) => {
      deps.show(identity);
      if (identity === renewal.stored) deps.changed(identity);
    },
  });
  const changed = (identity: NodeIdentity): void => {
    log.write("info", "identity renewed", { until: new Date(identity.notAfter).toISOString() });
    renewal.setStored(identity);
  };
  new IdentityWatcher({ directory, changed });
  // Later, so that the manager has applied its log.
  clock.after(0, () => renewal.start());
  const rejoined = (identity: NodeIdentity): void => renewal.setStored(identity);
  const node = { directory, config, log, wall: () => clock.wall(), rejoined, hint: deps.hint };
  return {
    report: () => ({
      own: renewal.stored,
      isSelfIssued: renewal.isSelfIssued,
      refused: deps.check.listExpired(),
    }),
    rejoin: (body) => serveRejoin({ ...node, identity: renewal.stored }, body),
  };
}

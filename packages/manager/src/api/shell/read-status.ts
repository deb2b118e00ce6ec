/** The one source of a manager's status. `skein status`, alerts and metrics all read it. */
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { findCertificateProblems } from "../status/certificate-problems.ts";
import { buildClusterStatus, type RaftSummary } from "../status/cluster-status.ts";
import { findOffsiteProblems } from "../status/offsite-problems.ts";
import { findOldNodeProblems } from "../status/old-node-problems.ts";
import type { ApiBackend } from "./backend.ts";
import { findBasicAuthProblems } from "./basic-auth-secrets.ts";
import { listCertificateValidities } from "./certificate-validity.ts";

export function leadsMajority(backend: ApiBackend, { quorum }: RaftSummary): boolean {
  return backend.isLeader() && quorum.contact * 2 > quorum.voters;
}

export function readClusterStatus(backend: ApiBackend): ManagerStatusResponse {
  const { config, view } = backend;
  const raft = backend.status();
  return buildClusterStatus({
    config,
    view,
    raft,
    stale: !leadsMajority(backend, raft),
    missingBundles: backend.bundles?.missing() ?? [],
    now: backend.storeNow(),
    wall: backend.wall(),
    expiry: backend.identity?.report(),
    otherProblems: [
      ...findCertificateProblems(listCertificateValidities(backend), backend.wall()),
      ...findBasicAuthProblems(backend),
      ...findOldNodeProblems(view),
      ...findOffsiteProblems(view, backend.wall()),
    ],
  });
}

/** The one source of a manager's status. `skein status`, alerts and metrics all read it. */
import type { ClusterProblem, ManagerStatusResponse } from "@skein/common/api/status-response";
import { STATUS_PROBLEMS_MAX } from "../limits.ts";
import { findCertificateProblems } from "../status/certificate-problems.ts";
import {
  buildClusterStatus,
  type ClusterStatusInput,
  listClusterProblems,
} from "../status/cluster-status.ts";
import { findOffsiteProblems, findRetiredDataProblems } from "../status/offsite-problems.ts";
import type { RaftSummary } from "../status/problems.ts";
import type { ApiBackend } from "./backend.ts";
import { listCertificateValidities } from "./certificate-validity.ts";
import { findSecretProblems } from "./service-secrets.ts";

export function leadsMajority(backend: ApiBackend, { quorum }: RaftSummary): boolean {
  return backend.isLeader() && quorum.contact * 2 > quorum.voters;
}

export function readClusterStatus(backend: ApiBackend): ManagerStatusResponse {
  return buildClusterStatus(readStatusInput(backend));
}

/** The status's problems, or none if it is stale: only the leader knows which managers respond. */
export function readCurrentProblems(backend: ApiBackend): readonly ClusterProblem[] {
  if (!leadsMajority(backend, backend.status())) return [];
  return listClusterProblems(readStatusInput(backend)).slice(0, STATUS_PROBLEMS_MAX);
}

function readStatusInput(backend: ApiBackend): ClusterStatusInput {
  const { config, view } = backend;
  const raft = backend.status();
  return {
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
      ...findSecretProblems(backend),
      ...findRetiredDataProblems(view),
      ...findOffsiteProblems(view, backend.wall()),
    ],
  };
}

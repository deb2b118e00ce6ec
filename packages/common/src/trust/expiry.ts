/** What to tell users about a node whose certificate is not valid at the present time. */
import type { ClusterProblem } from "../api/status-response.ts";
import { formatWallTime } from "../api/time.ts";
import { classifyProblem } from "../model/problem-kinds.ts";

export interface ValidityPeriod {
  readonly notBefore: number;
  readonly notAfter: number;
}

export const NEW_NODE_REMEDY =
  "To join as a new node, run skein swarm leave --force, which keeps the volumes, and join again.";

export function isValidAt({ notBefore, notAfter }: ValidityPeriod, wall: number): boolean {
  return notBefore <= wall && wall <= notAfter;
}

/** "expired on 2026-11-22 18:27 UTC". */
export function describeInvalidPeriod({ notBefore, notAfter }: ValidityPeriod, wall: number) {
  const format = (time: number) => `${formatWallTime(time).slice(0, 16).replace("T", " ")} UTC`;
  return wall < notBefore
    ? `is not valid before ${format(notBefore)}`
    : `expired on ${format(notAfter)}`;
}

export interface ExpiredNode {
  readonly name: string;
  readonly role: "manager" | "worker";
  /** Whether the node is one of a local cluster's. */
  readonly local: boolean;
}

export function formatRejoinRemedy({ name, role, local }: ExpiredNode): string {
  if (local) return "skein up --detach";
  return (
    `run skein swarm join-token ${role} on a manager, and the line that it prints on ${name}; ` +
    "the node keeps its ID and volumes"
  );
}

/** A node's report on itself. It shows the node's date, because a wrong clock looks the same. */
export function findOwnExpiryProblems(
  node: ExpiredNode,
  certificate: ValidityPeriod,
  wall: number,
): readonly ClusterProblem[] {
  if (isValidAt(certificate, wall)) return [];
  const today = formatWallTime(wall).slice(0, 10);
  const state = describeInvalidPeriod(certificate, wall);
  return [
    {
      ...classifyProblem("certificate-expired", node.name),
      object: `node ${node.name}`,
      problem: `its certificate ${state} (its clock shows ${today})`,
      remedy: formatRejoinRemedy(node),
    },
  ];
}

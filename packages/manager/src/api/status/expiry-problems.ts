/** Reports nodes that cannot connect because their certificates have expired. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { isLocalNode, type Node } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import {
  describeInvalidPeriod,
  findOwnExpiryProblems,
  formatRejoinRemedy,
  isValidAt,
  type ValidityPeriod,
} from "@skein/common/trust/expiry";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { suggestLocalCommand } from "./node-remedies.ts";
import { describeUnreachableTasks } from "./unreachable-tasks.ts";

export interface ExpiryReport {
  /** The certificate on this manager's disk. */
  readonly own: ValidityPeriod;
  readonly isSelfIssued: boolean;
  /** The nodes that this manager has refused, with their certificates' dates if it saw them. */
  readonly refused: ReadonlyMap<string, { readonly period: ValidityPeriod | undefined }>;
}

export interface ExpiryInput {
  readonly config: Pick<NodeConfig, "nodeId" | "name" | "local">;
  readonly view: ClusterView;
  readonly wall?: number;
  readonly expiry?: ExpiryReport | undefined;
}

/** Adds expiries to `problems`, and drops the entries that would blame something else for them. */
export function withExpiryProblems(
  problems: readonly ClusterProblem[],
  input: ExpiryInput,
): readonly ClusterProblem[] {
  const { config, view, expiry, wall = 0 } = input;
  if (expiry === undefined) return problems;
  const [own] = findOwnExpiryProblems({ ...config, role: "manager" }, expiry.own, wall);
  if (own !== undefined) {
    const remedy = explainOwnExpiry(own, input);
    const rest = problems.map((each) =>
      each.kind === "no-majority" ? { ...each, remedy: `see ${own.object}` } : each,
    );
    return [{ ...own, remedy }, ...rest];
  }
  // Without a majority the rows may be stale, and no rejoin would succeed.
  if (problems.some(({ kind }) => kind === "no-majority")) return problems;
  const nodes = view.nodes.list();
  const expired = nodes.flatMap((node) => {
    const state = node.id === config.nodeId ? undefined : describeExpiry(node, input);
    const name = nodeName(node);
    // If another node has joined under its name, the usual advice is better.
    if (state === undefined || nodes.some((other) => other !== node && nodeName(other) === name))
      return [];
    const local = isLocalNode(node);
    const remedy = formatRejoinRemedy({ name, role: node.spec.role, local });
    const rejoin = local ? suggestLocalCommand(view, remedy) : remedy;
    return {
      ...classifyProblem("node-down", name),
      object: `node ${name}`,
      problem: `down: its certificate ${state}${describeUnreachableTasks(view, node)}`,
      remedy: `${rejoin}. Or remove it permanently: skein node rm --force ${name}`,
    };
  });
  const objects = new Set(expired.map(({ object }) => object));
  const rest = problems.filter(({ kind, object }) => kind !== "node-down" || !objects.has(object));
  return [...expired, ...rest];
}

function explainOwnExpiry({ remedy }: ClusterProblem, { config, expiry }: ExpiryInput): string {
  const worker = config.local ? "" : ". If it was demoted, the workers' token will do";
  if (expiry?.isSelfIssued !== true)
    return `if its clock is wrong, correct it. Otherwise: ${remedy}${worker}`;
  const wait =
    "it renews itself once a majority of the managers runs: start them, check the clocks";
  return `${wait}. If they have a leader already: ${remedy}${worker}`;
}

function describeExpiry(node: Node, { view, expiry, wall = 0 }: ExpiryInput): string | undefined {
  const last = expiry?.refused.get(node.id);
  // This manager's own clock may have been wrong when it refused the certificate.
  const refused = last?.period !== undefined && isValidAt(last.period, wall) ? undefined : last;
  // After a cold start a node counts as ready for a while. A manager needs that time to renew.
  const isManager = node.spec.role === "manager";
  if (node.status.state === "ready" && (isManager || refused === undefined)) return undefined;
  if (refused?.period !== undefined) return describeInvalidPeriod(refused.period, wall);
  if (refused !== undefined) return "has expired";
  // A manager renews itself when it starts, so for it only the start is missing.
  if (isManager) return undefined;
  const lifeMs = view.cluster?.trust?.longestLifeMs ?? Number.POSITIVE_INFINITY;
  return node.updatedAt + lifeMs < wall ? "has expired while it was down" : undefined;
}

/** For tests only: random commands that write the table of volumes. */
import { nodeId, sessionId } from "@skein/common/ids";
import type { Command } from "./command.ts";
import { VOLUMES_COMMAND_VERSION } from "./command-version.ts";
import type { ClusterView } from "./view.ts";

interface Numbers {
  readonly a: number;
  readonly b: number;
}

export const VOLUME_NAMES = ["data", "constructor", "data1", "x/y"];

function pick<Row>(rows: readonly Row[], n: number): Row | undefined {
  return rows[n % Math.max(1, rows.length)];
}

function report(view: ClusterView, { a, b }: Numbers): Command {
  const joined = view.nodes.list().filter(({ status }) => status.session !== undefined);
  const node = pick(joined, a);
  // The version is raised late, so that there are labels and tasks to migrate.
  if (node !== undefined && (view.cluster?.clusterVersion ?? 0) < VOLUMES_COMMAND_VERSION) {
    if (b % 2 === 0) return label(view, { a, b });
    return { kind: "raise-version", version: VOLUMES_COMMAND_VERSION };
  }
  const found = VOLUME_NAMES.slice(b % 3).map((name) => ({
    name,
    identity: `i${a % 2}`,
    ...(a % 3 > 0 && { hasData: true as const }),
  }));
  const removed = b % 5 === 0 ? VOLUME_NAMES.slice(0, 2) : [];
  const session = node?.status.session ?? sessionId("none");
  const from = { nodeId: node?.id ?? nodeId("n0"), session };
  return { kind: "report-volumes", ...from, report: { found, removed } };
}

function retire(view: ClusterView, { a, b }: Numbers): Command {
  const copy = pick(view.volumes.list(), a);
  if (copy === undefined) return report(view, { a, b });
  const to = b % 2 === 0 ? {} : { to: nodeId(`n${b % 3}`), version: b % 7 ? copy.version : 0 };
  return { kind: "retire-volume", name: copy.name, nodeId: copy.nodeId, ...to };
}

function label(view: ClusterView, { a, b }: Numbers): Command {
  const node = pick(view.nodes.list(), a);
  if (node === undefined) return report(view, { a, b });
  const slots = pick(["web.1", "web.2,web.1,web.2", "", "(restored)", "odd"], b) ?? "";
  const labels = { ...node.spec.labels, [`skein.volume.${pick(VOLUME_NAMES, a + b)}`]: slots };
  const { id, version, spec } = node;
  return { kind: "update-node", nodeId: id, version, spec: { ...spec, labels } };
}

export const VOLUME_MAKERS = [report, report, retire, label];

/** For tests only: random commands about networks, and what nodes report of themselves. */
import { type NetworkId, networkId, nodeId, sessionId, taskId } from "@skein/common/ids";
import { FEATURES, hasFeature } from "@skein/common/model/features";
import type { Command } from "./command.ts";
import type { Draw } from "./random-draw.testing.ts";
import type { ClusterView } from "./view.ts";

const NAMES = ["web", "__proto__", "", "constructor", "10", "ünï"];

export const network = (n: number): NetworkId => networkId(`w${n % 3}`);

export const NETWORK_MAKERS: readonly ((view: ClusterView, draw: Draw) => Command)[] = [
  createNetwork,
  createNetwork,
  (_view, { a }) => ({ kind: "remove-network", networkId: network(a) }),
  forgetNetwork,
  forgetNetwork,
  setAttachments,
  setAttachments,
  reportBackup,
];

function createNetwork(_view: ClusterView, { a, b }: Draw): Command {
  const subnets = [undefined, "10.65.8.0/29", "10.65.9.0/29", "10.65.0.0/24", "x"];
  const subnet = subnets[b % subnets.length];
  const flags = { internal: false, attachable: b % 2 === 0, encrypted: false };
  const subnets6 = [undefined, "fd00:9::/64", "fd00:9::/60", "fe80::/64"];
  const subnet6 = subnets6[a % subnets6.length];
  const both = { ipv6: true, ...(subnet6 === undefined ? {} : { subnet6 }) } as const;
  const requested = { ...(subnet === undefined ? {} : { subnet }), ...(b % 3 === 0 ? both : {}) };
  const ranges = [{}, {}, { range: "10.65.8.4/30" }, { reserved: { router: "10.65.9.2" } }, {}];
  const kept = ranges[(a + b) % ranges.length];
  const named = { name: NAMES[a % NAMES.length] ?? "", labels: {}, options: {} };
  return {
    kind: "create-network",
    networkId: network(a),
    spec: {
      ...named,
      ...flags,
      ...requested,
      ...kept,
      ...(b % 7 === 6 ? { gateway: "10.65.8.3" } : {}),
    },
  };
}

function forgetNetwork(view: ClusterView, { a }: Draw): Command {
  const removed = view.networks.list().filter((row) => row.removedAt !== undefined);
  return { kind: "forget-network", networkId: removed[a % removed.length]?.id ?? network(a) };
}

function reportBackup(view: ClusterView, { a, b, flag }: Draw): Command {
  if (!hasFeature(view.cluster, "backups")) {
    return { kind: "raise-version", version: FEATURES.backups };
  }
  const nodes = view.nodes.list();
  const result = flag ? { error: "full" } : { saved: { at: a, file: "/b", bytes: b } };
  const report = { settings: `s${b % 2}`, ...result };
  const id = nodes[a % nodes.length]?.id ?? nodeId("n9");
  if (b % 3 === 0 && hasFeature(view.cluster, "volumeSets")) {
    const { settings } = report;
    const checks = hasFeature(view.cluster, "backupChecks") && { location: "l", lostAt: b };
    const saved = { settings, at: a, index: view.index, sets: b, verifiedAt: a, ...checks };
    return {
      kind: "report-offsite",
      nodeId: id,
      offsite: { settings, ...(a % 4 > 0 && { saved }) },
    };
  }
  return { kind: "report-backup", nodeId: id, report };
}

function setAttachments(view: ClusterView, { a, b, items }: Draw): Command {
  if (!hasFeature(view.cluster, "attachments")) {
    return { kind: "raise-version", version: FEATURES.attachments };
  }
  const nodes = view.nodes.list();
  const networks = view.networks.list();
  const node = nodes[a % nodes.length];
  const attachments = items.map((item) => ({
    id: taskId(`a${item.a % 8}`),
    container: taskId(`c${item.a % 4}`),
    name: item.b === 23 ? "a..b" : `c${item.b % 2}`,
    aliases: NAMES.slice(item.b % 7),
    network: networks[(item.a % 8) % networks.length]?.spec.name ?? "gone",
    ...(item.off === 0 ? {} : { address: `10.65.8.${item.b % 9}` }),
  }));
  const session = (b % 8 === 7 ? undefined : node?.status.session) ?? sessionId("old");
  return { kind: "set-attachments", nodeId: node?.id ?? nodeId("n9"), session, attachments };
}

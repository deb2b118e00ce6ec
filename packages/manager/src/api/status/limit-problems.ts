/** Finds the limits that were reached without a request that the API could have refused. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { PUBLISHED_PORTS_MAX, TASK_LISTEN_PORTS_MAX } from "@skein/common/limits";
import { NODE_VOLUMES_MAX } from "@skein/common/model/limits";
import { LIMIT_CHECK } from "@skein/common/model/machine-fault";
import type { Node } from "@skein/common/model/node";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { PortSpec, Service } from "@skein/common/model/service";
import { taskName } from "@skein/common/model/task";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { listNotableTasks } from "./notable-tasks.ts";

type Advice = Pick<ClusterProblem, "problem" | "remedy">;

/** `services` are those that are not removed. */
export function findLimitProblems(
  view: ClusterView,
  services: readonly Service[],
): readonly ClusterProblem[] {
  const about = (type: "node" | "service", name: string) => (advice: Advice) => ({
    ...classifyProblem("limit-reached", name),
    object: `${type} ${name}`,
    ...advice,
  });
  const all = services.flatMap(({ ports }) => ports);
  const ingressExcess = findExcess(all.filter(({ mode }) => mode === "ingress"));
  return [
    ...view.nodes
      .list()
      .flatMap((node) => findNodeLimits(view, node).map(about("node", nodeName(node)))),
    ...services.flatMap((service) =>
      [...findExcessPorts(service, ingressExcess), ...findListenLimit(view, service)].map(
        about("service", service.spec.name),
      ),
    ),
  ];
}

function findNodeLimits(view: ClusterView, { id, description, status }: Node): readonly Advice[] {
  const faults = status.state === "ready" ? (description.faults ?? []) : [];
  const reported = faults
    .filter(({ check }) => check === LIMIT_CHECK)
    .map(({ problem, remedy }) => ({ problem, remedy }));
  if (view.volumesOfNode(id).length < NODE_VOLUMES_MAX) return reported;
  const problem =
    `it reports at most ${NODE_VOLUMES_MAX} volumes: ` +
    "the cluster learns of further ones only when a service's task uses them";
  return [...reported, { problem, remedy: "skein volume move, to spread them over more nodes" }];
}

/** For each protocol, the ports that a starting node leaves closed: it opens the lowest. */
type ExcessPorts = ReadonlyMap<PortSpec["protocol"], ReadonlySet<number>>;

function findExcess(ports: readonly PortSpec[]): ExcessPorts {
  return new Map(
    (["tcp", "udp"] as const).map((protocol) => {
      const numbers = ports.flatMap(
        (port) => (port.protocol === protocol && port.publishedPort) || [],
      );
      const sorted = [...new Set(numbers)].toSorted((a, b) => a - b);
      return [protocol, new Set(sorted.slice(PUBLISHED_PORTS_MAX))];
    }),
  );
}

function findExcessPorts({ ports }: Service, ingress: ExcessPorts): readonly Advice[] {
  const excess = { ingress, host: findExcess(ports.filter(({ mode }) => mode === "host")) };
  const [first, ...more] = ports.filter(({ mode, protocol, publishedPort }) =>
    excess[mode].get(protocol)?.has(publishedPort),
  );
  if (first === undefined) return [];
  const { mode, protocol, publishedPort } = first;
  const count = PUBLISHED_PORTS_MAX + (excess[mode].get(protocol)?.size ?? 0);
  const others = more.length === 0 ? "" : ` and ${more.length} more`;
  const which = `port ${publishedPort}/${protocol}${others}`;
  const publisher = mode === "host" ? "the service" : "the cluster";
  const problem =
    `${which} may be closed: ${publisher} publishes ${count} ${protocol.toUpperCase()} ports, ` +
    `and the limit is ${PUBLISHED_PORTS_MAX}`;
  return [
    { problem, remedy: "publish fewer ports: skein service update --publish-rm PORT SERVICE" },
  ];
}

function findListenLimit(view: ClusterView, service: Service): readonly Advice[] {
  const task = listNotableTasks(view, service).find(
    ({ status }) =>
      status.state === "running" && (status.listens?.length ?? 0) >= TASK_LISTEN_PORTS_MAX,
  );
  if (task === undefined) return [];
  const problem =
    `${taskName(task)} listens on ${TASK_LISTEN_PORTS_MAX} ports or more: ` +
    "the service's name may not lead to the others";
  return [{ problem, remedy: "listen on fewer ports, or publish those that clients need" }];
}

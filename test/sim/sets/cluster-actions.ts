/** What the operator does to services and nodes while sets change. */
import { nodeId, serviceId } from "@skein/common/ids";
import type { ServiceSpec } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import { withVolumePolicy } from "@skein/manager/store/volumes/policy";
import type { Action, Done } from "../volumes/operator.ts";
import { drawRelease, listSources, SLOT_TEMPLATE, withSources } from "../volumes/specs.ts";
import { serviceSpec } from "../world/operator.ts";
import { drainOne } from "../world/service-operations.ts";
import { drawConstraints, drawNodeLabels, planNodeLabels, withConstraints } from "./constraints.ts";
import { listDatabases, listReplicated } from "./migrations.ts";
import type { Operator } from "./set-actions.ts";
import { PER_NODE } from "./set-disk.ts";

const SERVICES_MAX = 3;
const GLOBAL = "agent";
export const SCHEDULE = { "skein.snapshot.schedule": "*/5 * * * *" };

export const CLUSTER_ACTIONS: Readonly<Record<string, Action<Operator["sim"]>>> = {
  deploys: { weight: 4, run: deploy },
  "deploys of a global service": { weight: 1, run: deployGlobal },
  "changes of constraints": updating(2, (operator, spec) => {
    // Before its first placement, a constraint may get a service its own copy of a shared volume.
    const placements = [...operator.sim.history.placements.values()];
    const isPlaced = placements.some(({ task }) => task.serviceName === spec.name);
    return isPlaced ? withConstraints(spec, drawConstraints(operator.random)) : spec;
  }),
  "changes of a node's labels": { weight: 2, run: labelNode },
  releases: updating(2, ({ random }, spec) => drawRelease(random, spec)),
  // Replicas that share a volume's name would each have data of their own.
  scalings: updating(1, ({ random }, spec) => {
    if (spec.mode.kind === "global") return spec;
    const hasSlots = listSources(spec.task).every((source) => source.includes(SLOT_TEMPLATE));
    const replicas = random.pick(hasSlots && !isSingleton(spec.task) ? [0, 1, 2, 2] : [0, 1, 1]);
    return { ...spec, mode: { kind: "replicated", replicas } };
  }),
  "changes of labels": updating(2, (operator, spec) => ({
    ...spec,
    labels: drawLabels(operator, 2),
  })),
  rollbacks: { weight: 1, run: rollBack },
  "added volumes": updating(1, (operator, spec) => {
    const [first = ""] = listSources(spec.task);
    return withSources(spec, [first, `log-${first}`].slice(0, operator.random.between(1, 2)));
  }),
  "service removals": { weight: 1, run: removeService },
  "drains and activations": { weight: 2, run: drain },
  "node removals": { weight: 1, run: removeNode },
};

function updating(
  weight: number,
  change: (operator: Operator, spec: ServiceSpec) => ServiceSpec,
): Action<Operator["sim"]> {
  return {
    weight,
    run: (operator, done) => {
      const service = operator.choose(listDatabases(operator.sim));
      if (service === undefined) return done(false);
      const { id, version } = service;
      const spec = withVolumePolicy(change(operator, service.spec), service.spec);
      operator.note(`update ${describeSpec(spec)}`);
      operator.send(
        { kind: "update-service", serviceId: id, version, spec, rollback: false },
        done,
      );
    },
  };
}

/** One in `odds` has no schedule. */
function drawLabels({ random }: Operator, odds: number): ServiceSpec["labels"] {
  return {
    ...(!random.once(odds) && SCHEDULE),
    ...(random.once(4) && { "skein.backup.uncovered": "ignore" }),
    ...(random.once(2) && { "skein.snapshot.keep": "1h" }),
  };
}

function rollBack(operator: Operator, done: Done): void {
  const service = operator.choose(listDatabases(operator.sim));
  if (service === undefined) return done(false);
  const { id, version, spec } = service;
  operator.note(`roll back ${spec.name}`);
  operator.send({ kind: "update-service", serviceId: id, version, spec, rollback: true }, done);
}

/** A service has new volumes, or one that is or was another service's. */
function deploy(operator: Operator, done: Done): void {
  const { random, sim } = operator;
  if (listReplicated(sim).length >= SERVICES_MAX) return done(false);
  const known = sim.sets.flatMap(({ volumes }) => volumes).filter((name) => /^data\d+$/.test(name));
  const fresh = operator.newName("data") + (random.once(4) ? `-${SLOT_TEMPLATE}` : "");
  const first = (random.once(4) ? operator.choose(known) : undefined) ?? fresh;
  const bare = serviceSpec(operator.newName("db"), 1, 0);
  const process = {
    ...bare.task.process,
    labels: random.once(4) ? { "skein.singleton.lease": "5s" } : {},
  };
  const labeled = {
    ...bare,
    labels: drawLabels(operator, 4),
    task: { ...bare.task, process, constraints: first === fresh ? drawConstraints(random) : [] },
  };
  const sources = random.once(3) ? [first, `log-${first}`] : [first];
  const spec = withVolumePolicy(drawRelease(random, withSources(labeled, sources)));
  operator.note(`create ${describeSpec(spec)}`);
  operator.send({ kind: "create-service", serviceId: serviceId(random.id()), spec }, done);
}

/** There is at most one, because it has a set on every node. */
function deployGlobal(operator: Operator, done: Done): void {
  const { random, sim } = operator;
  if (sim.history.view.serviceByName(GLOBAL) !== undefined || random.once(2)) return done(false);
  const bare = { ...serviceSpec(GLOBAL, 1, 0), mode: { kind: "global" } } as const;
  const labeled = { ...withSources(bare, [PER_NODE]), labels: drawLabels(operator, 2) };
  const constrained = withConstraints(labeled, drawConstraints(random));
  const spec = withVolumePolicy(drawRelease(random, constrained));
  operator.note(`create ${describeSpec(spec)}`);
  operator.send({ kind: "create-service", serviceId: serviceId(random.id()), spec }, done);
}

function labelNode(operator: Operator, done: Done): void {
  const { sim, random } = operator;
  const node = sim.history.view.nodes.get(random.pick(sim.servers).config.nodeId);
  if (node === undefined) return done(false);
  const labels = drawNodeLabels(random);
  operator.note(`label ${node.id} ${Object.values(labels)}`);
  operator.send(planNodeLabels(node, labels), done);
}

/** The global service stays, or its volumes could move, which the ledger cannot follow. */
function removeService(operator: Operator, done: Done): void {
  const service = operator.choose(listReplicated(operator.sim));
  if (service === undefined || operator.random.once(2)) return done(false);
  operator.note(`remove ${service.spec.name}`);
  operator.send({ kind: "remove-service", serviceId: service.id }, done);
}

function drain(operator: Operator, done: Done): void {
  const command = drainOne(operator.sim.history.view, operator.random);
  if (command?.kind !== "update-node") return done(false);
  operator.note(`set ${command.nodeId} to ${command.spec.availability}`);
  operator.send(command, done);
}

/** The machine later joins again as a new node, with its disk. */
function removeNode(operator: Operator, done: Done): void {
  const { sim, random } = operator;
  const { workers, clock } = sim.world;
  if (workers.some((node) => node.isSwitchedOff) || random.once(2)) return done(false);
  const node = random.pick(workers);
  node.switchOff();
  const rejoin = (): void => {
    operator.note(`join ${node.name} again`);
    node.rejoin(nodeId(operator.newName(`node-${node.name}-`)));
  };
  // The simulation has no certificates to revoke, so a late hello would bring the node back.
  const attempt = (): void => {
    if (sim.history.view.nodes.get(node.config.nodeId) === undefined) {
      clock.after(random.between(100, 15_000), rejoin);
      return done(true);
    }
    // An install there would wait for the user for ever.
    const installs = sim.sets.some(
      ({ operation }) =>
        operation?.phase === "installing" && operation.target?.nodeName === node.name,
    );
    if (installs) {
      node.switchOn();
      return done(false);
    }
    operator.note(`remove node ${node.name}`);
    sim.removedMachines.add(node.name);
    const command = { kind: "remove-node", nodeId: node.config.nodeId, force: true } as const;
    operator.send(command, () => clock.after(200, attempt));
  };
  clock.after(random.between(200, 1500), attempt);
}

export function describeSpec({ name, mode, task, labels }: ServiceSpec): string {
  const flags = Object.keys({ ...labels, ...task.process.labels });
  const parts = [Object.values(mode), listSources(task), task.constraints, task.process.env, flags];
  return [name, ...parts.flat()].join(" ");
}

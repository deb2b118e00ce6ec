/** What the careless operator does to services. */
import { serviceId, stackId } from "@skein/common/ids";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import type { CommandOf } from "@skein/manager/store/command";
import { withVolumePolicy } from "@skein/manager/store/volumes/policy";
import type { Action, CarelessOperator, Done, SimUser } from "./operator.ts";
import {
  drawRelease,
  drawSpec,
  isShared,
  listSources,
  SLOT_TEMPLATE,
  toggleSharing,
  toOneOff,
  withSources,
} from "./specs.ts";
import type { VolumeWorld } from "./volume-world.ts";

const SERVICES_MAX = 5;

export const SERVICE_ACTIONS: Readonly<Record<string, Action>> = {
  deploys: { weight: 5, run: deploy },
  releases: updating(6, ({ random, sim }, before) => {
    const spec = drawRelease(random, before);
    if (spec.update !== undefined) sim.count(`${spec.update.order} releases`);
    return spec;
  }),
  scalings: updating(3, ({ random }, spec) =>
    spec.mode.kind === "replicated"
      ? { ...spec, mode: { kind: "replicated", replicas: random.below(4) } }
      : undefined,
  ),
  "changes of constraints": updating(1, constrain),
  "changes of mounts": updating(1, (operator, spec) =>
    withSources(spec, [operator.random.pick(listSources(spec.task)), drawSource(operator, spec)]),
  ),
  "changes of the sharing label": updating(1, (_operator, spec) => toggleSharing(spec)),
  rollbacks: onService(2, (operator, { id, version, spec }, done) => {
    operator.note(`roll back ${spec.name}`);
    operator.send({ kind: "update-service", serviceId: id, version, spec, rollback: true }, done);
  }),
  renames: onService(3, rename),
  "one-off jobs": onService(2, (operator, { spec }, done) => {
    operator.note(`run a command of ${spec.name}`);
    operator.send(create(operator, toOneOff(spec, operator.newName("run"))), done);
  }),
  "service removals": onService(1, (operator, service, done) =>
    operator.send(remove(operator, service), done),
  ),
};

function onService(
  weight: number,
  run: (operator: CarelessOperator, service: Service, done: Done) => void,
): Action {
  return {
    weight,
    run: (operator, done) => {
      const { services } = operator.sim.history;
      const service = operator.choose(services.filter(({ spec }) => !isOneOffJob(spec)));
      return service === undefined ? done(false) : run(operator, service, done);
    },
  };
}

function updating(
  weight: number,
  change: (operator: CarelessOperator, spec: ServiceSpec) => ServiceSpec | undefined,
): Action {
  return onService(weight, (operator, { id, version, spec: before }, done) => {
    const sent = change(operator, before);
    if (sent === undefined) return done(false);
    operator.note(`update ${describeSpec(sent)}`);
    const spec = withVolumePolicy(sent, before);
    operator.send({ kind: "update-service", serviceId: id, version, spec, rollback: false }, done);
  });
}

/** Creates one service, or two that share volumes. The oldest services make room. */
function deploy(operator: CarelessOperator, done: Done): void {
  const { random, sim } = operator;
  const draw = (shared: readonly string[]): ServiceSpec => {
    const bare = drawSpec(random, operator.newName("app"), []);
    const sources = shared.length > 0 ? [...shared] : [drawSource(operator, bare)];
    if (sources.length < 2 && random.once(4)) sources.push(drawSource(operator, bare));
    const spec = withSources(bare, sources);
    return random.once(5) ? constrain(operator, spec) : spec;
  };
  const first = draw([]);
  const plain = listSources(first.task).filter((source) => !source.includes(SLOT_TEMPLATE));
  const specs = random.once(2) ? [first] : [first, draw(plain)];
  const old = sim.history.services
    .toSorted((a, b) => b.version - a.version)
    .slice(SERVICES_MAX - specs.length);
  const steps = [
    ...old.map((service) => remove(operator, service)),
    ...specs.map((spec) => create(operator, spec)),
  ];
  operator.send(inOneEntry(steps), done);
}

/** Sometimes the name stays, as after `stack rm` and `stack deploy`. */
function rename(operator: CarelessOperator, service: Service, done: Done): void {
  const { random, sim } = operator;
  const name = random.once(4) ? service.spec.name : operator.newName("app");
  const removal = remove(operator, service);
  const creation = create(operator, { ...service.spec, name });
  if (name !== service.spec.name) {
    sim.renamedFrom.set(name, service.spec.name);
    if (random.once(2)) return operator.send(inOneEntry([creation, removal]), done);
  }
  operator.send(removal, () => operator.send(creation, done));
}

/** A new name, one that a service mounts, or one that is on some disk. */
function drawSource(operator: CarelessOperator, { mode }: ServiceSpec): string {
  const { random, sim } = operator;
  const fresh = operator.newName("vol");
  if (mode.kind === "replicated" && random.once(5)) return `${fresh}-${SLOT_TEMPLATE}`;
  const mounted = sim.history.services.flatMap(({ spec }) => listSources(spec.task));
  const stored = sim.world.workers.flatMap(({ name }) => [...sim.disk(name).present.keys()]);
  const names = random.pick([[fresh], mounted, stored]).filter((name) => !name.includes("-"));
  return operator.choose(names) ?? fresh;
}

function constrain({ random, sim }: CarelessOperator, spec: ServiceSpec): ServiceSpec {
  const text = `node.hostname${random.pick(["==", "!="])}${random.pick(sim.world.workers).name}`;
  const constraints = spec.task.constraints.length > 0 ? [] : [text];
  return { ...spec, task: { ...spec.task, constraints } };
}

export function create(
  operator: SimUser<VolumeWorld>,
  sent: ServiceSpec,
): CommandOf<"create-service"> {
  operator.note(`create ${describeSpec(sent)}`);
  return {
    kind: "create-service",
    serviceId: serviceId(operator.random.id()),
    spec: withVolumePolicy(sent),
  };
}

function remove(operator: CarelessOperator, { id, spec }: Service): CommandOf<"remove-service"> {
  operator.note(`remove ${spec.name}`);
  return { kind: "remove-service", serviceId: id };
}

function inOneEntry(steps: CommandOf<"write-stack">["steps"]): CommandOf<"write-stack"> {
  const stack = { stackId: stackId("stack"), name: "stack", version: 0 };
  return { kind: "write-stack", ...stack, isLabelOnly: true, steps };
}

function describeSpec(spec: ServiceSpec): string {
  const { name, mode, task, update } = spec;
  const sharing = isShared(spec) ? "shared" : [];
  return [
    name,
    Object.values(mode),
    listSources(task),
    task.constraints,
    update?.order ?? [],
    sharing,
  ]
    .flat()
    .join(" ");
}

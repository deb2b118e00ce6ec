/** A user who follows a script in the volume or the set simulator, and waits for each answer. */
import { assert, must } from "@skein/common/assert";
import { nodeId, serviceId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { ServiceSpec } from "@skein/common/model/service";
import { withVolumePolicy } from "@skein/manager/store/volumes/policy";
import type { SimNode } from "../world/sim-node.ts";
import type { World } from "../world/world.ts";
import type { History } from "./history.ts";
import { type Done, SimUser } from "./operator.ts";

const STEP_MS = 60_000;

export class ScriptedUser<
  Own extends { readonly world: World; readonly history: History },
> extends SimUser<Own> {
  until(what: string, isDone: () => boolean): void {
    this.sim.world.until(what, STEP_MS, isDone);
  }

  /** Runs a command of the careless operator, which must be accepted. */
  request(send: (done: Done) => void): void {
    let answer: boolean | undefined;
    send((isAccepted) => {
      answer = isAccepted;
    });
    this.until("the request is answered", () => answer !== undefined);
    assert(answer === true, "the request is refused");
  }

  /** Creates or updates the service. */
  put(sent: ServiceSpec): void {
    const found = this.sim.history.view.serviceByName(sent.name);
    const spec = withVolumePolicy(sent, found?.spec);
    const change = { serviceId: serviceId(spec.name), spec };
    this.request((done) =>
      found === undefined
        ? this.send({ kind: "create-service", ...change }, done)
        : this.send(
            { kind: "update-service", ...change, version: found.version, rollback: false },
            done,
          ),
    );
  }

  /** Also waits until its processes have ended. */
  remove(name: string): void {
    const { id } = must(this.sim.history.view.serviceByName(name), name);
    this.request((done) => this.send({ kind: "remove-service", serviceId: id }, done));
    this.until(`${name} has ended`, () => this.listMachines(name).length === 0);
  }

  /** The machine of each running process of the service. */
  listMachines(service: string): readonly string[] {
    const { world, history } = this.sim;
    return world.nodes.flatMap(({ name, machine }) =>
      machine
        .running()
        .filter(({ spec }) => history.placements.get(spec.taskId)?.task.serviceName === service)
        .map(() => name),
    );
  }

  worker(number: number): SimNode {
    return must(this.sim.world.workers[number - 1], "a worker");
  }

  setAvailability(node: SimNode, availability: Node["spec"]["availability"]): void {
    const { id, version, spec } = must(this.#findNode(node), "the node");
    const change = { nodeId: id, version, spec: { ...spec, availability } };
    this.request((done) => this.send({ kind: "update-node", ...change }, done));
  }

  /** Cuts these nodes off from the others. Without any, it ends the partition. */
  cutOff(...nodes: SimNode[]): void {
    const { world } = this.sim;
    const groups = [world.nodes.filter((node) => !nodes.includes(node)), nodes];
    world.network.partition(groups.map((group) => group.map(({ config }) => config.address)));
  }

  waitForState(node: SimNode, state: Node["status"]["state"]): void {
    this.until(`${node.name} is ${state}`, () => this.#findNode(node)?.status.state === state);
  }

  removeNode(node: SimNode): void {
    node.switchOff();
    // A hello that is still on its way would bring the node back.
    this.sim.world.run(200);
    const command = { kind: "remove-node", nodeId: node.config.nodeId, force: true } as const;
    this.request((done) => this.send(command, done));
  }

  rejoin(node: SimNode): void {
    node.rejoin(nodeId(this.newName(`node-${node.name}-`)));
    this.waitForState(node, "ready");
  }

  #findNode({ config }: SimNode): Node | undefined {
    return this.sim.history.view.nodes.get(config.nodeId);
  }
}

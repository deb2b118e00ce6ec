/** Performs an operator's actions with the functions that the API's routes call. */
import { assert, must, unreachable } from "@skein/common/assert";
import type { Service } from "@skein/common/model/service";
import type { StackRevision } from "@skein/common/model/stack";
import type { YamlTree } from "@skein/compose/tree";
import { serviceSpecToEngine } from "@skein/manager/api/engine/service";
import { buildServiceUpdate, createNameResolvers } from "@skein/manager/api/services";
import { buildRollbackRequest } from "@skein/manager/api/stack/deploy";
import { adaptDirectUpdate } from "@skein/manager/api/stack/direct-updates";
import { findServiceRollback } from "@skein/manager/api/stack/repeats";
import { listActiveServices } from "@skein/manager/leader/orchestrator/slot-state";
import type { Command } from "@skein/manager/store/command";
import { versionConflict } from "@skein/manager/store/errors";
import type { ClusterView } from "@skein/manager/store/view";
import { activate } from "../world/service-operations.ts";
import type { Action, ServiceAction } from "./rounds.ts";
import { readRole, type ShopVersions } from "./shop-versions.ts";
import type { Role, SimShop } from "./sim-shop.ts";
import { planRequest, STACK } from "./stack.ts";

/** Above every version that a file has. */
export const VERSION_BY_HAND = 1000;

/** An action, with what the operator saw just before it. */
export interface Attempt {
  readonly action: Action;
  /** Unique in a run. It is the value of a new variable or label. */
  readonly mark: string;
  readonly at: number;
  readonly isSiteDown: boolean;
  readonly revision: StackRevision | undefined;
  /** The service that the action is about. */
  readonly service: Service | undefined;
  /** Undefined if there was nothing to write. */
  readonly command: Command | undefined;
  /** The log index after the write. */
  index?: number;
}

export class ShopOperator {
  /** Those of the current round. An attempt is added before its command is proposed. */
  attempts: Attempt[] = [];
  readonly #shop: SimShop;
  readonly #versions: ShopVersions;
  #marks = 0;

  constructor(shop: SimShop, versions: ShopVersions) {
    this.#shop = shop;
    this.#versions = versions;
  }

  /** Returns once the command is written, as with `--detach`. */
  perform(action: Action): Attempt {
    const { world } = this.#shop;
    if (action.kind === "deploy") this.#versions.add(action);
    this.#marks += 1;
    const mark = String(this.#marks);

    for (;;) {
      const view = this.waitForLeader();
      const service = "role" in action ? findService(view, action.role) : undefined;
      const revision = view.stacks.list()[0]?.revisions.at(-1);
      const command = this.#plan(view, { action, mark, service });
      const seen = { at: world.clock.now(), isSiteDown: this.#shop.isDown, revision, service };
      const attempt: Attempt = { action, mark, ...seen, command };
      this.attempts.push(attempt);
      world.note(`operator: ${JSON.stringify(action)}: ${command?.kind ?? "no write"}`);

      if (action.kind === "election") this.#shop.reboot(world.leader());
      if (action.kind === "reboot") this.#shop.reboot(world.workers[action.worker]);
      if (command === undefined) return attempt;
      if (this.#maybeWrite(command)) return Object.assign(attempt, { index: view.index });
      this.attempts.pop();
    }
  }

  activateNodes(): void {
    for (let command = activate(this.waitForLeader()); command; ) {
      this.#maybeWrite(command);
      command = activate(this.waitForLeader());
    }
  }

  waitForLeader(): ClusterView {
    this.#shop.waitFor("a leader", () => this.#shop.view !== undefined);
    return must(this.#shop.view, "a leader");
  }

  /** False if a controller wrote first. The CLI then reads again and repeats its request. */
  #maybeWrite(command: Command): boolean {
    const { world } = this.#shop;
    let outcome: "written" | "conflict" | undefined;
    world.propose(command, (result) => {
      const error = result.ok ? undefined : result.error;
      const isConflict = error?.code === versionConflict().error.code;
      assert(result.ok || isConflict, () => `${command.kind} failed: ${JSON.stringify(error)}`);
      outcome = isConflict ? "conflict" : "written";
    });
    world.until(`answered ${command.kind}`, 20_000, () => outcome !== undefined);
    return outcome === "written";
  }

  #plan(
    view: ClusterView,
    { action, mark, service }: Pick<Attempt, "action" | "mark" | "service">,
  ): Command | undefined {
    const { random, poller, world } = this.#shop;
    switch (action.kind) {
      case "deploy":
      case "same file":
        return planRequest(view, () => random.id(), {
          name: STACK.name,
          compose: this.#versions.describeFile() as YamlTree,
          contents: undefined,
          note: "deployed",
          siteEntries: poller.measureSite(view),
        });
      case "stack rollback": {
        const request = buildRollbackRequest(must(view.stacks.list()[0], "a stack"));
        return request.ok ? planRequest(view, () => random.id(), request.value) : undefined;
      }
      case "drain": {
        const { nodeId } = must(world.workers[action.worker], "a worker").config;
        const { version, spec } = must(view.nodes.get(nodeId), "a node");
        return { kind: "update-node", nodeId, version, spec: { ...spec, availability: "drain" } };
      }
      case "election":
      case "reboot":
        return undefined;
      default:
        return service && planServiceAction(view, service, action, mark);
    }
  }
}

/** During a rename, the older of the two. */
export function findService(view: ClusterView, role: Role): Service | undefined {
  return listActiveServices(view)
    .filter(({ spec }) => readRole(spec.task) === role)
    .toSorted((a, b) => a.createdAt - b.createdAt)[0];
}

function planServiceAction(
  view: ClusterView,
  service: Service,
  action: ServiceAction,
  mark: string,
): Command | undefined {
  if (action.kind === "remove") return { kind: "remove-service", serviceId: service.id };
  const isRollback = action.kind === "service rollback";
  if (isRollback && service.previousSpec === undefined) return undefined;
  if (isRollback && findServiceRollback(view, service) === "running") return undefined;

  const update = buildServiceUpdate(service, {
    body: editBody(service, action, mark),
    version: service.version,
    rollback: isRollback ? "previous" : undefined,
    defaultDirectory: "/",
    names: createNameResolvers(view, service.spec.task.process.image),
  });
  if (!update.ok) throw new Error(update.error.message);
  return adaptDirectUpdate(view, service, update.value, { defaultDirectory: "/" }).command;
}

/** Changes the inspected spec, as a client does. */
function editBody({ spec }: Service, action: ServiceAction, mark: string): unknown {
  const body = JSON.parse(JSON.stringify(serviceSpecToEngine(spec, false)));
  const container = body.TaskTemplate.ContainerSpec;
  const setVariable = (name: string, value: string | number): void => {
    const others = spec.task.process.env.filter((entry) => !entry.startsWith(`${name}=`));
    container.Env = [...others, `${name}=${value}`];
  };

  switch (action.kind) {
    case "restart":
      body.TaskTemplate.ForceUpdate = spec.task.forceUpdate + 1;
      break;
    case "scale":
      body.Mode = { Replicated: { Replicas: action.replicas } };
      break;
    case "env":
      setVariable(`NOTE_${mark}`, mark);
      break;
    case "overwrite":
      setVariable("V", VERSION_BY_HAND + Number(mark));
      break;
    case "label":
      body.Labels[`note-${mark}`] = mark;
      break;
    case "service rollback":
    case "remove":
      break;
    default:
      unreachable(action);
  }
  return body;
}

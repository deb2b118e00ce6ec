import { type ServiceId, serviceId, sessionId } from "@skein/common/ids";
import { storeTime } from "@skein/common/time";
import { expect } from "chai";
import type { ControllerContext } from "../../store/decision.ts";
import { createCluster, serviceSpec } from "../../store/testing.ts";
import type { ClusterView } from "../../store/view.ts";
import { SmallCluster } from "./small-cluster.testing.ts";
import {
  CONTROLLER_RUN_TASKS_MAX,
  createServiceCache,
  decideChangedServices,
  type UnchangedServiceCache,
} from "./unchanged-services.ts";

/** A context with services 0, 1, 2 …, each of which appears to have `tasks` tasks. */
function buildContext(services: number, tasks: number): ControllerContext {
  const { store, run } = createCluster();
  for (let at = 0; at < services; at += 1) {
    run({ kind: "create-service", serviceId: serviceId(`${at}`), spec: serviceSpec(`s${at}`) });
  }
  const { view } = store;
  const list = view.services.list();
  const lists = new Map(list.map(({ id }) => [id, Array.from({ length: tasks }) as never]));
  const large = {
    services: view.services,
    nodes: view.nodes,
    volumeSets: view.volumeSets,
    cluster: view.cluster,
    slotsOfService: (id: ServiceId) => view.slotsOfService(id),
    tasksOfService: (id: ServiceId) => lists.get(id) ?? [],
  } as unknown as ClusterView;
  return { view: large, now: storeTime(7), wall: 0, newId: () => "x" };
}

/** Returns the services that a run visits, and the time at which it wants to run again. */
function visit(cache: UnchangedServiceCache, context: ControllerContext, decides = false) {
  const seen: string[] = [];
  const { again } = decideChangedServices(cache, context, ({ id }) => {
    seen.push(id);
    return { commands: decides ? [{ kind: "set-desired", items: [] }] : [] };
  });
  return { seen: seen.join(" "), again };
}

describe("services at rest", () => {
  it("skips a service that needed no commands until its row changes", () => {
    const cache = createServiceCache();
    const context = buildContext(3, 1);
    expect(visit(cache, context)).to.deep.equal({ seen: "0 1 2", again: undefined });
    expect(visit(cache, context)).to.deep.equal({ seen: "", again: undefined });
  });

  it("visits a service again after any change of a node but a new session", () => {
    const cache = createServiceCache();
    const cluster = new SmallCluster();
    cluster.join("w1");
    const id = cluster.create("web");
    const context = { view: cluster.view, now: storeTime(7), wall: 0, newId: () => "x" };
    const { id: nodeId, description } = cluster.node("w1");
    const join = {
      kind: "join-node",
      nodeId,
      role: "worker",
      name: "w1",
      availability: "active",
    } as const;
    expect(visit(cache, context).seen).to.equal(id);
    cluster.apply({ ...join, description, session: sessionId("second") });
    expect(visit(cache, context).seen).to.equal("");
    cluster.apply({
      ...join,
      description: { ...description, nanoCpus: 1 },
      session: sessionId("third"),
    });
    expect(visit(cache, context).seen).to.equal(id);
    cluster.down("w1");
    expect(visit(cache, context).seen).to.equal(id);
  });

  it("visits only some services when there is much work, and resumes from there (Z2)", () => {
    const cache = createServiceCache();
    const context = buildContext(5, CONTROLLER_RUN_TASKS_MAX / 2);
    expect(visit(cache, context)).to.deep.equal({ seen: "0 1", again: 7 });
    expect(visit(cache, context)).to.deep.equal({ seen: "2 3", again: 7 });
    expect(visit(cache, context)).to.deep.equal({ seen: "4", again: undefined });
  });

  it("reaches every service even if all of them keep needing commands (Z2)", () => {
    const cache = createServiceCache();
    const context = buildContext(3, CONTROLLER_RUN_TASKS_MAX);
    const runs = Array.from({ length: 5 }, () => visit(cache, context, true).seen);
    expect(runs).to.deep.equal(["0", "1", "2", "0", "1"]);
  });
});

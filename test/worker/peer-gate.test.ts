import { clusterId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { Link, Network } from "@skein/common/io/network";
import type { ServiceRoute } from "@skein/common/model/routes";
import { encode } from "@skein/common/wire/codec";
import type { WithdrawalResponse } from "@skein/common/wire/withdrawal-messages";
import { PeerGate } from "@skein/worker/agent/peer-gate";
import type { GateDecision, RestartRequest } from "@skein/worker/agent/restart-gate";
import { assignment, NODE } from "@skein/worker/agent/testing";
import { expect } from "chai";
import { SimClock } from "../sim/sim-clock.ts";

const TASK = { ...assignment("t1", { address: "10.64.0.2", ports: [80] }), index: 10 };
const BACKEND = { taskId: TASK.taskId, nodeId: NODE, dataAddress: "w:4789", address: "10.64.0.2" };
const ROUTE = { serviceId: serviceId("svc1"), name: "web", ports: [], backends: [] };

function stored(index: number, row?: { readonly withdrawn?: string }): WithdrawalResponse[] {
  return [{ kind: "tasks", index, tasks: row ? [{ taskId: taskId("t1"), ...row }] : [] }];
}

/** A gate with two managers. One that has no entry in `responses` is silent. */
class Rig {
  readonly clock = new SimClock();
  responses: Record<string, readonly WithdrawalResponse[]> = {};
  table = {
    index: 10,
    routes: [{ ...ROUTE, backends: [BACKEND] }] as ServiceRoute[],
    isFromLeader: false,
  };
  readonly events: string[] = [];
  dials = 0;
  /** The manager that says that this node was removed. */
  removedBy: string | undefined;
  readonly gate: PeerGate;

  constructor(role: "worker" | "manager" = "worker") {
    const network: Network = { listen: () => ({ close: () => undefined }), dial: this.#dial };
    this.gate = new PeerGate(
      { config: { role, address: "own", managerPort: 1 }, clock: this.clock, network },
      {
        session: () => ({ connected: false, managers: ["a", "b"] }),
        table: () => this.table,
        withdraw: (_, reason) => this.events.push(reason),
        learnt: ({ kind }) => this.events.push(kind),
      },
    );
    this.gate.start();
  }

  decide(cause: RestartRequest["cause"] = "reboot"): GateDecision {
    const decisions: GateDecision[] = [];
    this.gate.decide([{ assignment: TASK, cause, missingFiles: [] }], (one) => decisions.push(one));
    this.pass(3000);
    expect(decisions).to.have.length(1);
    return decisions[0] ?? expect.fail();
  }

  pass(ms: number): void {
    this.clock.runFor(ms);
  }

  readonly #dial: Network["dial"] = ({ address, expectRole }, receiver) => {
    expect(expectRole).to.equal("manager");
    this.dials += 1;
    const responses = this.responses[address];
    const link: Link = {
      peer: { nodeId: nodeId(address), role: "manager", clusterId: clusterId("c") },
      remote: address,
      send: () => true,
      queuedBytes: () => 0,
      pause: () => undefined,
      resume: () => undefined,
      close: () => undefined,
    };
    return this.clock.after(1, () => {
      if (address === this.removedBy)
        return receiver.closed({ kind: "forbidden", reason: "removed", cause: "removed" });
      if (responses === undefined) return;
      receiver.opened(link);
      for (const response of responses) receiver.message(encode(response));
      receiver.closed({ kind: "closed", reason: "done" });
    });
  };
}

describe("the gate of a node without a leader", () => {
  const CASES: readonly [string, Rig["responses"], Partial<Rig["table"]>, RegExp?][] = [
    ["nobody responds", {}, {}],
    ["managers close the link without a response", { a: [], b: [] }, {}],
    ["a replica is too old to know the task (E1)", { a: stored(9) }, {}],
    ["an older replica objects (E1)", { a: stored(9, { withdrawn: "drained" }) }, {}],
    ["older routes lack the task (E1)", {}, { index: 9, routes: [] }],
    ["the newest replica agrees", { a: stored(12, {}), b: stored(11, { withdrawn: "x" }) }, {}],
    ["a replica is as new as the routes", { a: stored(11, {}) }, { index: 11, routes: [ROUTE] }],
    ["the routes suspect the task", {}, { index: 11, routes: [{ ...ROUTE, suspects: [BACKEND] }] }],
    ["a newer replica lacks the task", { a: stored(9), b: stored(11) }, {}, /deleted/],
    ["a newer replica objects", { b: stored(10, { withdrawn: "drained" }) }, {}, /drained/],
    ["newer routes lack the service", {}, { index: 11, routes: [] }, /removed/],
    ["the routes are newest", { a: stored(11, {}) }, { index: 12, routes: [ROUTE] }, /replaced/],
  ];
  for (const [name, responses, table, reason] of CASES) {
    it(`${reason ? "refuses" : "admits"} a task if ${name}`, () => {
      const rig = new Rig();
      rig.responses = responses;
      rig.table = { ...rig.table, ...table };
      const reasons = rig.decide().refused.map((one) => one.reason);
      expect(reasons.join()).to.match(reason ?? /^$/);
      expect(rig.events).to.deep.equal(reasons);
    });
  }

  it("refuses a task if a manager says that the node was removed", () => {
    const rig = new Rig();
    rig.responses = { a: stored(12, {}) };
    rig.removedBy = "b";
    expect(rig.decide().refused.map(({ taskId }) => taskId)).to.deep.equal([TASK.taskId]);
  });

  it("admits a crashed task that the last session's routes have dropped", () => {
    const rig = new Rig();
    rig.table = { index: 11, routes: [ROUTE], isFromLeader: true };
    expect(rig.decide("exit").refused).to.deep.equal([]);
  });

  it("withdraws an admitted task when a peer responds later, and then asks no more", () => {
    const rig = new Rig();
    rig.decide();
    rig.pass(60_000);
    rig.responses = { a: stored(11, { withdrawn: "replaced" }) };
    rig.pass(10_000);
    expect(rig.events).to.deep.equal(["replaced"]);
    const { dials } = rig;
    rig.pass(60_000);
    expect(rig.dials).to.equal(dials);
  });

  it("takes a file from the newest replica", () => {
    const rig = new Rig();
    const file = (byte: number) => ({ kind: "file", id: "f", data: Uint8Array.of(byte) }) as const;
    rig.responses = { a: [...stored(12, {}), file(2)], b: [...stored(11, {}), file(1)] };
    expect(rig.decide().files?.map(({ data }) => [...data])).to.deep.equal([[2]]);
  });

  it("gets certificates from its own manager, even without tasks, until a session begins", () => {
    const rig = new Rig("manager");
    const certificate = { kind: "certificate", name: "tls", data: Uint8Array.of(1) } as const;
    rig.responses = { "own:1": [...stored(11), certificate] };
    rig.pass(4000);
    rig.gate.sessionBegan();
    rig.pass(60_000);
    expect(rig.events).to.deep.equal(["certificate"]);
    expect(rig.dials).to.equal(1);
  });
});

import { nodeId, raftId } from "@skein/common/ids";
import type { RaftConfiguration } from "@skein/raft/protocol";
import { expect } from "chai";
import { createCluster, createClusterAt, joinNode } from "../store/testing.ts";
import { type MembershipState, planMembershipSteps } from "./membership-steps.ts";

/** The managers m1, m2, m3 with the members r1, r2, r3; m1 leads. */
function scene(bench = createCluster()) {
  for (const at of [2, 3]) {
    bench.run({ ...joinNode(`m${at}`), role: "manager" });
    bench.run(register(`m${at}`, `r${at}`));
  }
  return bench;
}

function register(node: string, raft: string) {
  const manager = { raftId: raft, address: addressOf(raft) };
  return { kind: "register-manager", nodeId: nodeId(node), manager } as const;
}

function addressOf(raft: string): string {
  return `127.0.1.${raft.slice(1)}:2377`;
}

function state(change: Partial<RaftConfiguration> = {}, self = "r1"): MembershipState {
  const voters = change.voters ?? ["r1", "r2", "r3"].map(raftId);
  const { learners = [] } = change;
  const addresses = Object.fromEntries(
    [...voters, ...learners].map((id) => [
      id,
      { nodeId: `m${id.slice(1)}`, address: addressOf(id), incarnation: `life-${id}` },
    ]),
  );
  const configuration = { voters, learners, addresses, ...change };
  return {
    self: raftId(self),
    configuration,
    settled: true,
    lives: new Map(),
    versions: new Map(),
  };
}

function format(steps: ReturnType<typeof planMembershipSteps>): readonly string[] {
  return steps.map((step) => {
    if (step.kind === "change") return `${step.change.kind} ${step.change.id}`;
    if (step.kind !== "write") return step.kind;
    const { command } = step;
    return command.kind === "raise-version"
      ? `raise ${command.version}`
      : `unregister ${command.raftId}`;
  });
}

function demote(bench: ReturnType<typeof scene>, name: string): void {
  const node = bench.store.view.nodes.get(nodeId(name));
  const spec = { labels: {}, role: "worker", availability: "active" } as const;
  bench.run({ kind: "update-node", nodeId: nodeId(name), version: node?.version ?? 0, spec });
}

describe("membership controller", () => {
  it("does nothing when rows and configuration agree, or a change is in progress", () => {
    const { view } = scene().store;
    expect(planMembershipSteps(view, state())).to.deep.equal([]);
    const unsettled = { ...state({ voters: [raftId("r1")] }), settled: false };
    expect(planMembershipSteps(view, unsettled)).to.deep.equal([]);
  });

  it("adds a registered manager as a learner, and tries to promote a learner", () => {
    const { view } = scene().store;
    const two = ["r1", "r2"].map(raftId);
    expect(format(planMembershipSteps(view, state({ voters: two })))).to.deep.equal([
      "add-learner r3",
    ]);
    const learning = state({ voters: two, learners: [raftId("r3")] });
    expect(format(planMembershipSteps(view, learning))).to.deep.equal(["promote r3"]);
  });

  it("removes a demoted member, then unregisters it from its row", () => {
    const bench = scene();
    demote(bench, "m3");
    expect(format(planMembershipSteps(bench.store.view, state()))).to.deep.equal(["remove r3"]);
    const gone = state({ voters: ["r1", "r2"].map(raftId), removed: [raftId("r3")] });
    expect(format(planMembershipSteps(bench.store.view, gone))).to.deep.equal(["unregister r3"]);
  });

  it("transfers leadership before the leader is removed, unless no other member can lead", () => {
    const bench = scene();
    demote(bench, "m1");
    expect(format(planMembershipSteps(bench.store.view, state()))).to.deep.equal(["transfer"]);
    const successor = state({}, "r2");
    expect(format(planMembershipSteps(bench.store.view, successor))).to.deep.equal(["remove r1"]);
  });

  it("replaces a member that returned under a new id, removing the old id first", () => {
    const bench = scene();
    bench.run(register("m3", "r9"));
    expect(format(planMembershipSteps(bench.store.view, state()))).to.deep.equal([
      "remove r3",
      "add-learner r9",
    ]);
    bench.run({ kind: "remove-node", nodeId: nodeId("m2"), force: true });
    expect(format(planMembershipSteps(bench.store.view, state()))).to.include("remove r2");
  });

  it("never adds a removed id again", () => {
    const { view } = scene().store;
    const removed = state({ voters: ["r1", "r2"].map(raftId), removed: [raftId("r3")] });
    expect(format(planMembershipSteps(view, removed))).to.deep.equal([]);
  });

  it("records a log's first incarnation, and a new address", () => {
    const bench = scene();
    const base = state();
    const addresses = { ...base.configuration.addresses };
    addresses["r2"] = { nodeId: "m2", address: "127.0.1.2:2377" };
    const seen: MembershipState = {
      ...base,
      configuration: { ...base.configuration, addresses },
      lives: new Map([
        [raftId("r2"), "life-a"],
        [raftId("r3"), "life-b"],
      ]),
    };
    const [step] = planMembershipSteps(bench.store.view, seen);
    expect(step).to.deep.equal({
      kind: "change",
      change: { kind: "describe", id: "r2", address: "127.0.1.2:2377", incarnation: "life-a" },
    });
    bench.run({
      ...register("m3", "r3"),
      manager: { raftId: "r3", address: "127.0.1.30:2377" },
    });
    const moved = planMembershipSteps(bench.store.view, state()).map((step) =>
      step.kind === "change" && step.change.kind === "describe" ? step.change.address : "",
    );
    expect(moved).to.deep.equal(["127.0.1.30:2377"]);
  });

  it("uses newer commands when every member knows them, and not before", () => {
    const { view } = scene(createClusterAt(1)).store;
    const known = (...versions: readonly number[]): MembershipState => {
      const known = versions.map((version, at) => [raftId(`r${at + 1}`), version] as const);
      return { ...state(), versions: new Map(known) };
    };
    expect(format(planMembershipSteps(view, known(3, 1, 3)))).to.deep.equal([]);
    expect(format(planMembershipSteps(view, known(3, 3))), "r3 is away").to.deep.equal([]);
    expect(format(planMembershipSteps(view, known(3, 2, 3)))).to.deep.equal(["raise 2"]);
    const joining = { ...state({ learners: [raftId("r4")] }), versions: known(2, 2, 2).versions };
    expect(format(planMembershipSteps(view, joining))).to.not.include("raise 2");
  });
});

import { logIndex, raftId, serviceId, taskId, term } from "@skein/common/ids";
import { encode } from "@skein/common/wire/codec";
import type { RaftEntry, RaftMessage } from "@skein/raft/protocol";
import { expect } from "chai";
import { scene } from "../scene.testing.ts";
import { buildAllLiveRows, ChangedRowTracker } from "./cluster-rows.ts";
import { LIVE_ENTRIES_MAX } from "./limits.ts";
import { LIVE_NAMED_ENTRIES_MAX, RaftLogTailer } from "./log-follower.ts";
import { toLiveRaftEvent } from "./raft-watch.ts";

const entry = (index: number, of: number, kind: RaftEntry["kind"] = "command"): RaftEntry => ({
  index: logIndex(index),
  term: term(of),
  kind,
  data: encode({ version: 1, command: { kind: "create-service" } }),
});
const log = (entries: readonly RaftEntry[], base = 0) => ({
  baseIndex: logIndex(base),
  baseTerm: term(0),
  entries,
});

describe("a log that is followed", () => {
  it("is sent as ranges with one term and command, then incrementally", () => {
    const follower = new RaftLogTailer();
    const first = [entry(1, 1, "noop"), entry(2, 1), entry(3, 1)];
    expect(follower.poll(log(first), 3)).to.deep.equal({
      from: 1,
      plies: [
        [1, 1, 1, "noop"],
        [2, 3, 1, "create-service"],
      ],
    });
    expect(follower.poll(log(first), 3)).to.equal(undefined);
    const more = follower.poll(log([...first, entry(4, 2, "noop")]), 3);
    expect(more).to.deep.equal({ from: 4, plies: [[4, 4, 2, "noop"]] });
  });

  it("is resent from the commit index when another leader replaced entries", () => {
    const follower = new RaftLogTailer();
    follower.poll(log([entry(1, 1), entry(2, 1), entry(3, 1)]), 1);
    const after = follower.poll(log([entry(1, 1), entry(2, 2, "noop")]), 1);
    expect(after).to.deep.equal({ from: 2, plies: [[2, 2, 2, "noop"]] });
  });

  it("continues after a snapshot", () => {
    const follower = new RaftLogTailer();
    follower.poll(log([entry(1, 1)]), 1);
    expect(follower.poll(log([entry(90, 3)], 89), 90)?.from).to.equal(90);
    expect(follower.poll(log([], 95), 95)).to.deep.equal({ from: 96, plies: [] });
  });

  it("is truncated when many entries arrive at once", () => {
    const many = Array.from({ length: 5000 }, (_, at) => entry(at + 1, 1));
    const reported = new RaftLogTailer().poll(log(many), 5000);
    const unnamed = 5000 - LIVE_ENTRIES_MAX + 1;
    const named = 5000 - LIVE_NAMED_ENTRIES_MAX + 1;
    expect(reported?.plies).to.deep.equal([
      [unnamed, named - 1, 1, ""],
      [named, 5000, 1, "create-service"],
    ]);
  });
});

describe("rows of the live stream", () => {
  it("name the task that fills a slot, and leave out removed services", () => {
    const rows = buildAllLiveRows(scene().view);
    const names = Object.values(rows.services ?? {}).map((row) => row?.name);
    expect(names.filter((name) => name !== undefined)).to.have.members(["web", "api"]);
    expect(rows.tasks?.["web1.1"]).to.include({ name: "web.1", id: "t2", node: "w1" });
    expect(rows.nodes?.["w2"]).to.include({ name: "worker-2", state: "down" });
  });

  it("include the services of a changed node, whose counts depend on its state", () => {
    const touched = new ChangedRowTracker();
    touched.add([{ index: logIndex(9), table: "node", id: "w1", action: "update" }]);
    expect(touched.take(scene().view).services).to.have.property("web1");
  });

  it("are returned once after a change touches them", () => {
    const { view } = scene();
    const touched = new ChangedRowTracker();
    const after = view.tasks.get(taskId("t2"));
    touched.add([{ index: logIndex(9), table: "task", id: "t2", action: "update", after }]);
    const rows = touched.take(view);
    expect(Object.keys(rows.tasks ?? {})).to.deep.equal(["web1.1"]);
    expect(Object.keys(rows.services ?? {})).to.deep.equal([serviceId("web1")]);
    expect(touched.take(view)).to.deep.equal({});
  });
});

describe("votes", () => {
  it("are reported with the candidate's node, unlike other messages", () => {
    const addresses = () => ({ r2: { nodeId: "m2", address: "" } });
    const send = (message: RaftMessage) =>
      ({ kind: "send", to: raftId("r2"), message, timing: "now" }) as const;
    const vote = send({ kind: "vote-response", term: term(3), granted: true });
    expect(toLiveRaftEvent(vote, () => 7, addresses)).to.deep.equal({
      kind: "vote",
      at: 7,
      term: 3,
      to: "m2",
      granted: true,
      pre: false,
    });
    const beat = send({ kind: "heartbeat", term: term(3), commit: logIndex(1), round: 1 });
    expect(toLiveRaftEvent(beat, () => 7, addresses)).to.equal(undefined);
  });
});

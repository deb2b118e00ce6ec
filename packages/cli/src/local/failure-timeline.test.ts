import { expect } from "chai";
import {
  buildFailureTimeline,
  findNewLeader,
  listFailureObservers,
  readNodeLog,
} from "./failure-timeline.ts";

const AT = Date.parse("2026-01-31T12:00:00.000Z");
const LOSS = {
  at: AT,
  names: new Map([
    ["id1", "manager-1"],
    ["id2", "manager-2"],
    ["id3", "manager-3"],
    ["127.0.1.2", "manager-2"],
  ]),
  killed: new Set(["manager-2"]),
};

const line = (ms: number, entry: object): string =>
  JSON.stringify({ time: new Date(AT + ms).toISOString(), ...entry });
const role = (ms: number, name: string, term: number, ready = false): string =>
  line(ms, { event: "raft-role", role_: name, term_: term, ready });
const closed = (ms: number, host: string): string =>
  line(ms, { event: "manager-link-closed", peer: "m", address: `${host}:2377` });
const dead = (ms: number, nodeId: string): string =>
  line(ms, { message: "member is dead", nodeId });

describe("what followed a loss", () => {
  const lines = [
    ...readNodeLog(
      "manager-1",
      [
        role(-500, "follower", 1),
        closed(4, "127.0.1.2"),
        dead(30, "id2"),
        role(50, "pre-candidate", 1),
        role(90, "candidate", 2),
        role(140, "leader", 2),
        role(200, "leader", 2, true),
        '{"time":"2026-01-31T12',
      ].join("\n"),
    ),
    ...readNodeLog(
      "manager-3",
      [dead(20, "id2"), closed(9, "127.0.1.2"), closed(9, "127.0.1.1")].join("\n"),
    ),
  ];

  it("is listed by time, with one row for an event that several nodes noticed", () => {
    const rows = buildFailureTimeline(lines, LOSS);
    expect(rows.map(({ ms, nodes, what }) => `${ms} ${nodes.join(",")} ${what}`)).to.deep.equal([
      "9 manager-1,manager-3 lost the connection to manager-2; the first after 4 ms",
      "30 manager-3,manager-1 gossip: manager-2 is dead; the first after 20 ms",
      "50 manager-1 starts a pre-vote",
      "90 manager-1 candidate, term 2",
      "140 manager-1 elected leader, term 2",
      "200 manager-1 serves reads and writes",
    ]);
  });

  it("names the new leader once it serves, and the nodes that know of the loss", () => {
    expect(findNewLeader(lines, LOSS)).to.equal("manager-1");
    const before = lines.filter(({ at }) => at < AT + 200);
    expect(findNewLeader(before, LOSS)).to.equal(undefined);
    expect([...listFailureObservers(lines, LOSS)]).to.deep.equal([
      "manager-1 of manager-2",
      "manager-3 of manager-2",
    ]);
  });

  it("is empty for unrelated or invalid lines", () => {
    const odd = readNodeLog("x", "{}\nnull\n7\n[]\n" + line(5, { message: "ready" }));
    expect(buildFailureTimeline(odd, LOSS)).to.deep.equal([]);
    expect(findNewLeader(odd, LOSS)).to.equal(undefined);
  });
});

/** Which Raft identity a manager process takes after losing its log or its whole directory. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterId, nodeId, raftId } from "@skein/common/ids";
import type { NodeConfig } from "@skein/common/model/node-config";
import { decodeRefusalCode } from "@skein/common/trust/refusal-cause";
import { EXPULSION_MESSAGES } from "@skein/manager/replication/member-messages";
import {
  loadLogIncarnation,
  loadRaftMember,
  markMemberStarted,
  raftLogDirectory,
  replaceRaftMember,
} from "@skein/manager/replication/shell/member-file";
import { expect } from "chai";

const first = { raftId: raftId("r1"), nodeId: nodeId("m1"), address: "127.0.1.1:2377" };
const second = { raftId: raftId("r2"), nodeId: nodeId("m2"), address: "127.0.1.2:2377" };

describe("scenarios: identity of a manager process", () => {
  let directory = "";
  let drawn = 0;
  const random = { below: () => 0, id: () => `drawn-${(drawn += 1)}` };

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-member-"));
    drawn = 0;
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  const begin = (id: string): void => {
    mkdirSync(raftLogDirectory(directory), { recursive: true });
    writeFileSync(join(raftLogDirectory(directory), "0000000001.wal"), "a log");
    markMemberStarted(directory, raftId(id));
  };

  it("R52: a first manager begins with the first configuration, once", () => {
    const member = loadRaftMember(directory, config([first, second]), random);
    expect(member).to.deep.include({ raftId: "r1", replaced: false, others: [second.address] });
    expect(member.bootstrap?.voters).to.deep.equal(["r1", "r2"]);
    begin("r1");
    const again = loadRaftMember(directory, config([first, second]), random);
    expect(again).to.deep.include({ raftId: "r1", replaced: false });
    expect(again).to.not.have.property("bootstrap");
  });

  it("R52: a manager without its log gets a new id and an empty configuration", () => {
    loadRaftMember(directory, config([first, second]), random);
    begin("r1");
    rmSync(join(directory, "manager"), { recursive: true });
    const member = loadRaftMember(directory, config([first, second]), random);
    expect(member).to.deep.include({ raftId: "drawn-1", replaced: true });
    expect(member.bootstrap).to.deep.equal({ voters: [], learners: [], addresses: {} });
    begin("drawn-1");
    expect(loadRaftMember(directory, config([first, second]), random).raftId).to.equal("drawn-1");
  });

  it("R52: a sole manager keeps its id, because no other manager could restore its state", () => {
    loadRaftMember(directory, config([first]), random);
    begin("r1");
    rmSync(join(directory, "manager"), { recursive: true });
    const member = loadRaftMember(directory, config([first]), random);
    expect(member).to.deep.equal({ raftId: "r1", others: [], replaced: false });
  });

  it("R64: a damaged log is put aside, never written again", () => {
    loadRaftMember(directory, config([first, second]), random);
    begin("r1");
    const member = replaceRaftMember(directory, config([first, second]), random);
    expect(member.raftId).to.equal("drawn-1");
    begin("drawn-1");
    replaceRaftMember(directory, config([first, second]), random);
    expect(readdirSync(join(directory, "manager")).toSorted()).to.deep.equal([
      "raft.lost-1",
      "raft.lost-2",
    ]);
  });

  it("R52: a log's incarnation changes only when the log is lost", () => {
    begin("r1");
    const life = loadLogIncarnation(directory, random);
    expect(loadLogIncarnation(directory, random)).to.equal(life);
    rmSync(raftLogDirectory(directory), { recursive: true });
    expect(loadLogIncarnation(directory, random)).to.not.equal(life);
  });

  it("R50: an expelled member can read the reason", () => {
    for (const why of ["expelled", "disk-lost", "too-old"] as const) {
      expect(decodeRefusalCode(EXPULSION_MESSAGES[why])).to.equal(why);
    }
    expect(decodeRefusalCode("this is Raft member r1, not r2")).to.equal(undefined);
  });
});

function config(bootstrap: NonNullable<NodeConfig["bootstrap"]>): NodeConfig {
  return {
    schema: 1,
    clusterId: clusterId("c1"),
    clusterName: "default",
    nodeId: nodeId("m1"),
    name: "manager-1",
    role: "manager",
    availability: "drain",
    address: "127.0.1.1",
    managerPort: 2377,
    controlPort: 7946,
    dataPort: 4789,
    apiSocket: "/none",
    plane: "loopback",
    taskPool: "10.65.0.0/16",
    managers: bootstrap.map((member) => member.address),
    raftId: first.raftId,
    bootstrap,
    local: true,
  };
}

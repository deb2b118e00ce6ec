import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { flushBackgroundWrites } from "@skein/common/system/fs/background-writes";
import type { MemberInfo } from "@skein/gossip/protocol";
import { expect } from "chai";
import { PeerAccess } from "./peer-access.ts";

describe("a worker's list of demoted nodes", () => {
  let directory: string;
  let demoted: readonly string[];
  const start = () =>
    new PeerAccess({
      directory,
      network: {
        setDenyList: (list) => {
          demoted = [...list.demoted];
        },
      },
      dataPlane: { post: () => undefined },
      log: { write: (_level, message) => expect.fail(message) },
    });
  const table = (role: MemberInfo["role"]) =>
    new Map([["n1", { name: "n1", role, address: "10.0.0.1:7946" }]]);

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-peers-"));
    const peers = start();
    peers.setMembers(table("manager"), false);
    peers.setMembers(table("worker"), false);
    demoted = [];
    await flushBackgroundWrites();
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  it("outlives restarts that read a members table from before the demotion", () => {
    for (const restart of [1, 2]) {
      start().setMembers(table("manager"), true);
      expect(demoted, `restart ${restart}`).to.deep.equal(["n1"]);
    }
  });

  it("drops a node that a newer table promotes, also for the next start", async () => {
    const peers = start();
    peers.setMembers(table("manager"), true);
    peers.setMembers(table("manager"), false);
    expect(demoted).to.deep.equal([]);
    await flushBackgroundWrites();
    start();
    expect(demoted).to.deep.equal([]);
  });
});

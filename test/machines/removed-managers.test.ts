/** The manual's recovery from a lost quorum, after which the removed managers start again. */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { numberAt } from "@skein/cli/api/json-path";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const REMOVED = /was removed from the cluster[^]*skein swarm leave --force/;

describe("removed managers that return", function () {
  this.timeout(180_000);
  const machines = [1, 2, 3].map((at) => new Machine(at));
  const [survivor, second, third] = machines as [Machine, Machine, Machine];
  const old = [second, third];

  before(async () => {
    await Promise.all(machines.map((machine) => machine.start()));
    expect((await survivor.init()).status).to.equal(200);
    await Promise.all(old.map(joinAsManager));
    for (const machine of machines) await waitForVoters(machine, 3);
    for (const machine of old) await machine.kill().then(() => machine.stop());
    await until(DEADLINE_MS, "the new cluster", async () => {
      const body = { ForceNewCluster: true };
      return (await survivor.request("POST /swarm/init", { body })).status === 200;
    });
    const removed = await survivor.skein("node", "rm", "--force", second.name, third.name);
    expect(removed.code, removed.text).to.equal(0);
  });
  after(async () => {
    await Promise.all(old.map((machine) => machine.remove()));
    await survivor.remove();
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state !== "failed") return;
    for (const machine of machines) console.log(machine.output().slice(-4000));
  });

  it("stop, keep their logs, and say what to do", async () => {
    await Promise.all(old.map((machine) => machine.start()));
    for (const machine of old) await expectStopped(machine);
    expect((await second.skein("status")).text).to.match(REMOVED);
    expect((await write(survivor)).status).to.equal(201);
  });

  it("stay stopped after a restart without the survivor", async () => {
    await Promise.all([survivor.stop(), second.stop()]);
    await second.start();
    await expectStopped(second);
  });

  it("start again once the mark is deleted, until the survivor is back", async () => {
    await third.stop();
    rmSync(join(third.directory, "identity/removed"));
    await third.start();
    await waitForVoters(third, 3);
    await survivor.start();
    await expectStopped(third);
  });

  it("join as new nodes after a forced leave", async () => {
    expect((await second.request("POST /swarm/leave")).message).to.match(REMOVED);
    const left = await second.skein("swarm", "leave", "--force");
    expect(left.code, left.text).to.equal(0);
    await joinAsManager(second);
    await waitForVoters(second, 2);
  });

  async function joinAsManager(machine: Machine): Promise<void> {
    const joined = await machine.join(survivor, (await survivor.tokens()).Manager);
    expect(joined.status, String(joined.message)).to.equal(200);
  }
});

function write(machine: Machine) {
  return machine.request("POST /configs/create", { body: { Name: "after", Data: "eA==" } });
}

async function waitForVoters(machine: Machine, voters: number): Promise<void> {
  await until(DEADLINE_MS, `${machine.name} knows ${voters} voters`, async () => {
    const { body } = await machine.request("GET /skein/v1/status");
    return numberAt(body, "quorum", "voters") === voters;
  });
}

async function expectStopped(machine: Machine): Promise<void> {
  await until(DEADLINE_MS, `${machine.name} knows of its removal`, async () => {
    return REMOVED.test(String((await machine.request("GET /skein/v1/status")).message));
  });
  expect((await write(machine)).message).to.match(REMOVED);
  const directory = join(machine.directory, "manager");
  await until(DEADLINE_MS, "its manager has ended", () => findLockHolder(directory) === undefined);
  expect(readdirSync(join(directory, "raft")).join()).to.include(".wal");
  expect(existsSync(join(directory, "raft.lost-1"))).to.equal(false);
  expect(machine.output()).not.to.include('"message":"bug"');
}

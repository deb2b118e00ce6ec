/** Managers are promoted and demoted, lose their logs, and die permanently. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { getNodeDirectory } from "@skein/cli/local/paths";
import { isMarkedRemoved } from "@skein/common/system/config/removal-mark";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { expect } from "chai";
import type { LocalClusterNode } from "../support/local-cluster.ts";
import { timeUntil } from "../support/wait.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";
import { Writes } from "./support/writes.ts";

describe("managers change", function managersChange() {
  this.timeout(120_000);
  const cluster = useCluster(4, 1);
  const managers = () => cluster().managers();

  const voters = async (node: LocalClusterNode): Promise<number> => {
    const { body } = await cluster().request("GET /skein/v1/status", { node });
    return numberAt(body, "quorum", "voters");
  };

  it("two of four stopped: changes are rejected, and the missing managers are named", async () => {
    const [first, second, ...lost] = managers();
    if (first === undefined || second === undefined) throw new Error("too few managers");
    for (const { name } of lost) await cluster().skein("kill", name);
    await timeUntil(10_000, "the quorum loss is known", async () => {
      const { body } = await cluster().request("GET /skein/v1/status", { node: first });
      const [problem] = listAt(body, "problems");
      return /no leader: changes are rejected until 3 of 4 managers are reachable; missing: /.test(
        textAt(problem, "problem"),
      );
    });
    const response = await cluster().writeConfig("two-of-four", first);
    expect(response.status).to.not.equal(201);
    const told = await cluster().skein("doctor").catch(String);
    expect(told).to.contain("2 of 4 managers in contact, 3 are needed: no leader");
    for (const { name } of lost) {
      expect(told).to.contain(`manager ${name}: its process is not running`);
      await cluster().skein("start", name);
    }
    const writes = new Writes(cluster(), "back");
    await timeUntil(15_000, "a write after the restart", () => writes.one());
    await writes.stop();
  });

  it("a demoted manager leaves, and no demotion may cost the majority", async () => {
    const [first, second, third, fourth] = managers();
    if (first === undefined || fourth === undefined) throw new Error("too few managers");
    await cluster().skein("node", "demote", fourth.name);
    await timeUntil(15_000, "3 voters", async () => (await voters(first)) === 3);
    await cluster().skein("kill", third?.name ?? "");
    await timeUntil(15_000, "refused", async () => {
      const refused = await cluster()
        .skein("node", "demote", second?.name ?? "")
        .then(String, String);
      return /would result in a loss of quorum: 1 of the 2 managers left would be reachable/.test(
        refused,
      );
    });
    await cluster().skein("start", third?.name ?? "");
  });

  it("a demoted and re-promoted manager can be killed, started and resumed", async () => {
    const [first, fourth] = [cluster().node("manager-1"), cluster().node("manager-4")];
    const isVoter = async (): Promise<boolean> => {
      const { body } = await cluster().request("GET /skein/v1/status", { node: first });
      const member = listAt(body, "members").find(
        (member) => textAt(member, "nodeId") === fourth.id,
      );
      return Object(member).voter === true && Object(member).answers === true;
    };
    await cluster().skein("node", "promote", fourth.name);
    await timeUntil(20_000, "it votes again", isVoter);
    expect(await cluster().skein("doctor")).to.not.contain("process is not running");
    expect(await cluster().skein("start", fourth.name)).to.contain("is already running");
    expect(await cluster().skein("kill", fourth.name)).to.contain("(2 processes");
    await cluster().skein("start", fourth.name);
    await timeUntil(20_000, "it is back", isVoter);
    await cluster().skein("down");
    await cluster().skein("up", "--detach");
    await timeUntil(20_000, "it is resumed", isVoter);
    await cluster().skein("node", "demote", fourth.name);
    await timeUntil(15_000, "3 voters", async () => (await voters(first)) === 3);
  });

  it("a manager whose log was deleted comes back as a new member", async () => {
    const [first, , third] = managers();
    if (first === undefined || third === undefined) throw new Error("too few managers");
    await cluster().skein("kill", third.name);
    rmSync(join(cluster().stateDir, third.name, "manager"), { recursive: true });
    const since = performance.now();
    await cluster().skein("start", third.name);
    await timeUntil(20_000, "it votes again", async () => {
      const { body } = await cluster().request("GET /skein/v1/status", { node: first });
      const members = listAt(body, "members").filter(
        (member) => textAt(member, "nodeId") === third.id,
      );
      const [member] = members;
      const states = members.length === 1 && Object(member).voter === true;
      return states && Object(member).answers === true && numberAt(body, "quorum", "voters") === 3;
    });
    recordMeasurement(
      "log deleted, started -> a voter again",
      `${Math.round(performance.now() - since)} ms`,
    );
  });

  it("--force does not remove a live manager, but removes a dead one", async () => {
    const [first, , third] = managers();
    if (first === undefined || third === undefined) throw new Error("too few managers");
    const remove = () => cluster().skein("node", "rm", "--force", third.name).then(String, String);
    await timeUntil(15_000, "3 voters", async () => (await voters(first)) === 3);
    expect(await remove()).to.match(/It must be demoted to worker before removal/);
    await cluster().skein("kill", third.name);
    await timeUntil(15_000, "removed", async () => !(await remove()).includes("Cannot"));
    await timeUntil(15_000, "2 voters", async () => (await voters(first)) === 2);
  });

  it("the removed manager stops when skein up starts it, and is not started again", async () => {
    const [first, , third] = managers();
    if (first === undefined || third === undefined) throw new Error("too few managers");
    const directory = getNodeDirectory(cluster().stateDir, third.name);
    const isStopped = (): boolean => findLockHolder(join(directory, "manager")) === undefined;
    await cluster().skein("up", "--detach");
    await timeUntil(15_000, "it stops", () => isMarkedRemoved(directory) && isStopped());
    await cluster().skein("up", "--detach");
    expect(isStopped()).to.equal(true);
    expect((await cluster().writeConfig("without-it", first)).status).to.equal(201);
  });
});

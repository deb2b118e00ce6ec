/** A forced new cluster keeps the newest log, and the printed steps end a split brain. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { numberAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { listCommands } from "../remedies/follow.ts";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const SPLIT = "two sides lead after a forced new cluster";

describe("a forced new cluster on servers", function () {
  this.timeout(300_000);
  let machines: Machine[] = [];

  afterEach(async function cleanUp() {
    if (this.currentTest?.state === "failed")
      for (const machine of machines) console.log(machine.output().slice(-4000));
    await Promise.all(machines.map((machine) => machine.remove()));
  });

  async function startManagers(count: number): Promise<[Machine, Machine, Machine, ...Machine[]]> {
    machines = Array.from({ length: count }, (_, at) => new Machine(at + 1));
    const all = machines as [Machine, Machine, Machine];
    await Promise.all(all.map((machine) => machine.start()));
    expect((await all[0].init()).status).to.equal(200);
    await joinAsManagers(all[0], all.slice(1));
    for (const machine of all) await waitForVoters(machine, count);
    return all;
  }

  it("is refused beside a newer log, and keeps that log where status advises", async () => {
    const [behind, ahead, ...lost] = await startManagers(4);
    await switchOff([behind]);
    await write(ahead, "missed");
    await switchOff(lost);
    await waitForStatus(ahead, "no leader");
    await behind.start();

    // The manager has just started, so the request must wait for the other's log.
    for (const command of [["swarm", "init", "--force-new-cluster"], ["force-new-cluster"]]) {
      const { code, text } = await behind.skein(...command);
      expect(code, text).to.equal(1);
      expect(text).to.include("host-2 has a newer log");
      expect(text).to.include("on host-2, run: skein force-new-cluster host-2");
    }
    for (const machine of [behind, ahead])
      expect(await run(machine, "status")).to.include("run: skein force-new-cluster host-2");

    await run(ahead, "force-new-cluster", "host-2");
    await waitForVoters(behind, 2);
    expect(await run(behind, "config", "ls")).to.include("missed");
  });

  for (const keepsForced of [true, false]) {
    const sides = keepsForced ? "each removed the other" : "the forced one removed the old one";
    it(`split-brain: is reported on both sides if ${sides}, until one is given up`, async () => {
      const [forced, ...old] = await startManagers(3);
      const [second] = old;
      await switchOff(old);
      await waitForStatus(forced, "no leader");
      const configFile = join(forced.directory, "node.json");
      const config = readFileSync(configFile);
      await run(forced, "force-new-cluster");
      await run(forced, "node", "rm", "--force", "host-2", "host-3");
      await write(forced, "of-forced");

      // The sides take turns, in place of a partition.
      await switchOff([forced]);
      // As if the worker had not yet saved the new list of managers.
      writeFileSync(configFile, config);
      await Promise.all(old.map((machine) => machine.start()));
      await write(second, "of-old");
      if (keepsForced) await run(second, "node", "rm", "--force", "host-1");
      else await waitForStatus(second, /host-2 +\w+ +ready[^]*host-3 +\w+ +ready/);
      await forced.start();

      for (const machine of machines) {
        await waitForStatus(machine, SPLIT);
        const doctor = await machine.skein("doctor");
        expect(doctor.code, doctor.text).to.equal(1);
        expect(doctor.text).to.include(SPLIT);
        await write(machine, `on-${machine.name}`);
      }

      const [kept, given] = keepsForced ? [forced, old] : [second, [forced]];
      expect(listCommands(await run(kept, "status"))).to.include.members([
        "skein backup FILE",
        "skein swarm leave --force",
        "skein node rm --force NODE",
      ]);
      await backUp(keepsForced ? second : forced);
      for (const machine of given) await run(machine, "swarm", "leave", "--force");
      if (!keepsForced) await run(kept, "node", "rm", "--force", "host-1");
      await joinAsManagers(kept, given);
      for (const machine of machines) {
        await waitForVoters(machine, 3);
        await until(DEADLINE_MS, "the problem ends", async () => {
          return !(await run(machine, "status")).includes(SPLIT);
        });
        expect(await run(machine, "config", "ls")).to.include(keepsForced ? "of-forced" : "of-old");
      }
    });
  }
});

async function run(machine: Machine, ...args: readonly string[]): Promise<string> {
  const { code, text } = await machine.skein(...args);
  expect(code, text).to.equal(0);
  return text;
}

async function backUp(machine: Machine): Promise<void> {
  const file = join(machine.directory, "lost-side.bak");
  const passphrase = join(machine.directory, "passphrase");
  writeFileSync(passphrase, "a passphrase for the test", { mode: 0o600 });
  await run(machine, "backup", file, "--passphrase-file", passphrase);
  expect(existsSync(file)).to.equal(true);
}

async function switchOff(machines: readonly Machine[]): Promise<void> {
  await Promise.all(machines.map((machine) => machine.kill().then(() => machine.stop())));
}

async function joinAsManagers(manager: Machine, others: readonly Machine[]): Promise<void> {
  const { Manager: token } = await manager.tokens();
  for (const machine of others) {
    const joined = await machine.join(manager, token);
    expect(joined.status, String(joined.message)).to.equal(200);
  }
}

async function write(machine: Machine, Name: string): Promise<void> {
  await until(DEADLINE_MS, `${machine.name} accepts a write`, async () => {
    const body = { Name, Data: "eA==" };
    return [201, 409].includes((await machine.request("POST /configs/create", { body })).status);
  });
}

async function waitForStatus(machine: Machine, text: string | RegExp): Promise<void> {
  await until(DEADLINE_MS, `${machine.name} shows ${text}`, async () => {
    return new RegExp(text).test((await machine.skein("status")).text);
  });
}

async function waitForVoters(machine: Machine, voters: number): Promise<void> {
  await until(DEADLINE_MS, `${machine.name} knows ${voters} voters`, async () => {
    const { body } = await machine.request("GET /skein/v1/status");
    return numberAt(body, "quorum", "voters") === voters;
  });
}

import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import { findMachineWarnings } from "./machine-warnings.ts";
import type { ListedMachine, MachineReport } from "./machines.ts";
import { findRestartBlocker, planUpgrade } from "./upgrade-plan.ts";

const SOUND: MachineReport = {
  name: "a",
  build: "1",
  nodeVersion: "22.1.0",
  installed: true,
  connected: true,
  uptimeMs: 0,
  wall: 0,
  clockOffsetMs: 0,
  diskBytes: 100e9,
  diskFreeBytes: 50e9,
  diskLevel: "enough",
  plane: "loopback",
  limits: [],
  lacks: {},
};

function machine(role: ListedMachine["role"], info: Partial<MachineReport> = {}): ListedMachine {
  return { id: `${role}-id`, name: role, role, isUp: true, info: ok({ ...SOUND, ...info }) };
}

function planned(machines: readonly ListedMachine[], ...names: readonly string[]): string {
  const plan = planUpgrade(machines, "2", names);
  return plan.ok ? plan.value.map(({ name }) => name).join(" ") : plan.error;
}

describe("the plan of an upgrade", () => {
  const down = { ...machine("manager"), isUp: false, info: fail("it is down") };

  it("takes workers first and the leader last", () => {
    const all = [machine("leader"), machine("worker"), machine("manager")];
    expect(planned(all)).to.equal("worker manager leader");
  });

  it("skips a machine that has the version, unless its trial was interrupted", () => {
    const trial = machine("leader", { build: "2", upgrade: { to: "2", state: "failed" } });
    expect(planned([machine("worker", { build: "2" }), trial])).to.equal("leader");
  });

  it("refuses to start unless every chosen machine can be upgraded", () => {
    expect(planned([machine("worker"), down])).to.include("manager: it is down");
    expect(planned([machine("worker"), down], "worker")).to.equal("worker");
    expect(planned([machine("worker", { installed: false })])).to.include("skein install");
    expect(planned([], "x")).to.include("machine x not found");
  });

  it("restarts no manager while another is away", () => {
    expect(findRestartBlocker(machine("leader"), [down])).to.include("quorum");
    expect(findRestartBlocker(machine("worker"), [down])).to.equal(undefined);
  });
});

describe("warnings about machines", () => {
  it("are none for machines that are alike", () => {
    expect(findMachineWarnings([SOUND, { ...SOUND, nodeVersion: "22.2.0" }])).to.deep.equal([]);
  });

  it("name differences and faults, each once", () => {
    const first = { ...SOUND, lacks: { cpu: "read-only", pids: "read-only" } };
    const second = { ...first, name: "b", build: "2", clockOffsetMs: -3_600_000, diskLevel: "low" };
    expect(findMachineWarnings([first, second])).to.deep.equal([
      "Skein versions differ (1 on a; 2 on b); run skein upgrade",
      "a, b: cannot limit cpu, pids: read-only",
      "b: the clock is 60 minutes behind this machine's; run timedatectl set-ntp true",
      "b: the disk is nearly full; run skein system df",
    ]);
  });
});

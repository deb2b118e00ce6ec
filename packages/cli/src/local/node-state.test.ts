import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { expect } from "chai";
import { buildPartitionBlocklists } from "./control-handlers.ts";
import { getLocalNodeStates } from "./node-state.ts";

describe("what was done to local nodes", () => {
  it("is derived from their processes and cuts", async () => {
    const child = spawn("sleep", ["20"]);
    const pid = child.pid ?? 0;
    const node = (name: string, pids: object) => ({ name, role: "worker", pids }) as never;
    const nodes = [node("a", { worker: pid }), node("b", {}), node("c", { worker: process.pid })];
    const cuts = new Map([["c", { addresses: ["127.0.1.1", "127.0.1.2"] }]]);
    try {
      expect(getLocalNodeStates({ nodes }, cuts)).to.deep.equal({
        a: "running",
        b: "killed",
        c: "cut",
      });
      child.kill("SIGSTOP");
      while (readProcessStat(pid)?.state !== "T") await sleep(5);
      expect(getLocalNodeStates({ nodes }, new Map())).to.include({ a: "frozen", c: "running" });
    } finally {
      child.kill("SIGKILL");
    }
  });

  const names = ["m1", "m2", "m3", "w1", "w2", "w3"];
  const nodes = names.map((name) => {
    const role = name.startsWith("m") ? "manager" : "worker";
    return { name, role, address: name, pids: { [role]: process.pid } } as never;
  });
  const partitions = [
    { groups: "m1 m2 m3 / w1 w2 w3", cut: "w1 w2 w3" },
    { groups: "m1 w1 w2 w3 / m2 m3", cut: "m1 w1 w2 w3" },
    { groups: "m1 / m2 / m3 w1 w2 w3", cut: "m1 m2" },
  ];
  for (const { groups, cut } of partitions) {
    it(`shows ${cut} as cut off in the partition ${groups}`, () => {
      const sides = groups.split(" / ").map((side) => side.split(" "));
      const states = getLocalNodeStates({ nodes }, buildPartitionBlocklists({ nodes }, sides));
      expect(names.filter((name) => states[name] === "cut").join(" ")).to.equal(cut);
    });
  }

  it("counts the votes of managers on other machines", () => {
    const local = nodes.slice(2);
    const joined = ["j1", "j2"];
    const all = [...local, ...joined.map((id) => ({ id, name: id, address: id }))];
    const cuts = buildPartitionBlocklists({ nodes: all }, [["m3"], ["w1", "w2", "w3", ...joined]]);
    expect(cuts.get("m3")?.addresses).to.include.members(joined);
    expect(getLocalNodeStates({ nodes: local }, cuts, joined)).to.deep.equal({
      m3: "cut",
      w1: "running",
      w2: "running",
      w3: "running",
    });
  });
});

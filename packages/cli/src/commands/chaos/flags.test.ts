import { execFileSync } from "node:child_process";
import { ok } from "@skein/common/result";
import { expect } from "chai";
import {
  type ChaosFlags,
  findFlagError,
  formatChaosArguments,
  formatSelector,
  selectFaults,
} from "./flags.ts";
import { listLinkFaults, listUncutLinks } from "./links.ts";
import { formatFault, listFaults } from "./plan.ts";

const unreachable = { cause: "no network carries them", remedy: "Use TCP." };
const SEEN = [
  { service: "web", peer: ":5432" },
  { service: "web", peer: "api" },
  { service: "api", peer: "web" },
  { service: "other", peer: ":6379" },
  { service: "web", peer: "a socket", unreachable },
];

describe("the flags of skein chaos", () => {
  const all = listFaults(["web"], [], listLinkFaults(["web"], SEEN));
  const select = (flags: ChaosFlags, faults = all): string => {
    const selected = selectFaults(faults, flags);
    return selected.ok ? selected.value.map(formatFault).join(" ") : selected.error;
  };

  it("select and skip faults", () => {
    expect(select({ only: ["cut-link"] })).to.equal("cut-link:web/:5432 cut-link:web/api");
    expect(select({ only: ["cut-link:web"], skip: ["cut-link:web/api"] })).to.equal(
      "cut-link:web/:5432",
    );
    expect(select({ skip: ["cut-link", "kill-task:web"] })).to.equal(
      "kill-node:web freeze-node:web cut-node:web kill-leader restart:web",
    );
    expect(select({ skip: ["cut-link"] }, listFaults(["web"], []))).to.include("kill-task:web");
    expect(select({ random: 1000 })).not.to.include("restart");
    expect(select({ skip: ["cut"] })).to.include("no such fault: cut\n");
    expect(select({ only: ["restart"], skip: ["restart"] })).to.include("leaves no fault");
    expect(select({ only: ["restart"], random: 1000 })).to.include("--random draws no restart");
  });

  it("select several faults, and refuse one that does not exist", () => {
    expect(select({ only: ["restart", "kill-task:web"] })).to.equal("kill-task:web restart:web");
    expect(select({ only: ["restart", "kill-task:db"] })).to.include("no such fault: kill-task:db");
  });

  it("repeat a fault on its own replica, with the flags that decide the verdict", () => {
    const tasks = [1, 2].map((n) => ({
      id: "",
      name: `db.${n}`,
      service: "db",
      node: `w${n}`,
      volume: "v",
    }));
    const faults = listFaults(["db"], tasks);
    for (const fault of faults) {
      expect(selectFaults(faults, { only: [formatSelector(fault)] })).to.eql(ok([fault]));
    }

    const flags = { allowDuplicates: true, allowDiscardedDatabases: true, staleReads: false };
    expect(formatChaosArguments(["web", "db"], { only: ["cut-node:db.1"], ...flags })).to.equal(
      "chaos web db --only cut-node:db.1 --allow-duplicates --allow-discarded-databases " +
        "--no-stale-reads",
    );
  });

  it("are refused if they make no sense", () => {
    const cases: [ChaosFlags, string][] = [
      [{ write: "a" }, "need each other"],
      [{ list: "a" }, "need each other"],
      [{ write: "a", list: " " }, "--list is empty"],
      [{ staleReads: false }, "--no-stale-reads needs --write"],
      [{ seed: 0 }, "--seed needs --random"],
      [{ random: 0 }, "between 1s and 4h"],
      [{ random: 10 ** 12 }, "between 1s and 4h"],
    ];
    for (const [flags, error] of cases) expect(findFlagError(flags)).to.include(error);
    expect(findFlagError({ write: "a", list: "b", random: 1000, seed: 0 })).to.equal(undefined);
  });

  it("reach a shell unchanged when a run is repeated", () => {
    const write = `curl "x?id=$SKEIN_ID" -d 'it''s'`;
    const line = formatChaosArguments(["web"], { write, list: "a | b", random: 1500, seed: 0 });
    const words = String(execFileSync("sh", ["-c", `printf '%s\\n' ${line}`])).split("\n");
    const random = ["--random", "1.5s", "--seed", "0"];
    expect(words).to.eql(["chaos", "web", ...random, "--write", write, "--list", "a | b", ""]);
  });
});

describe("the dependencies of an app", () => {
  it("get one cut for each link", () => {
    expect(listLinkFaults(["api", "web"], SEEN)).to.have.length(2);
  });

  it("are named if no cut reaches them, or if they appear later", () => {
    const uncut = listUncutLinks(SEEN, [...SEEN, { service: "web", peer: ":25" }]);
    expect(uncut.map(({ cause }) => cause)).to.eql([
      "no fault cut its connections to a socket, because no network carries them",
      "no fault cut its connections to :25, because they began after the faults were planned",
    ]);
  });
});

import { expect } from "chai";
import { buildOneWayPartition, buildPartitionBlocklists } from "../../local/control-handlers.ts";
import { findInstallation, getSupervisorFiles } from "../../server/paths.ts";
import { parsePartitionGroups } from "./faults.ts";
import { explainJoinedNode } from "./joined-nodes.ts";

const NODES = ["manager-1", "manager-2", "worker-1"];

describe("groups of a partition", () => {
  const good = [
    { said: ["manager-1", "/", "rest"], groups: [["manager-1"], ["manager-2", "worker-1"]] },
    {
      said: ["manager-1,worker-1", "/", "manager-2"],
      groups: [["manager-1", "worker-1"], ["manager-2"]],
    },
    {
      said: ["manager-1", "worker-1", "/manager-2"],
      groups: [["manager-1", "worker-1"], ["manager-2"]],
    },
  ];
  for (const { said: result, groups } of good) {
    it(result.join(" "), () =>
      expect(parsePartitionGroups(result, NODES)).to.deep.equal({ ok: true, value: groups }),
    );
  }

  const bad = [
    { said: ["manager-1"], why: /two groups/ },
    { said: ["manager-1", "/"], why: /two groups/ },
    { said: ["manager-9", "/", "rest"], why: /node manager-9 not found/ },
    { said: ["manager-1", "/", "manager-1"], why: /listed twice/ },
  ];
  for (const { said: result, why } of bad) {
    it(`refuses ${result.join(" ")}`, () => {
      const groups = parsePartitionGroups(result, NODES);
      expect(groups.ok ? "" : groups.error).to.match(why);
    });
  }

  it("cuts every address of the other groups, both ways", () => {
    const nodes = NODES.map((name, at) => ({
      name,
      role: "manager" as const,
      id: name,
      pids: {},
      address: `127.0.1.${at + 1}`,
      port: 1,
      api: "",
      log: "",
    }));
    const cuts = buildPartitionBlocklists({ nodes }, [["manager-1"], ["manager-2", "worker-1"]]);
    expect(Object.fromEntries(cuts)).to.deep.equal({
      "manager-1": { addresses: ["127.0.1.2", "127.0.1.3"] },
      "manager-2": { addresses: ["127.0.1.1"] },
      "worker-1": { addresses: ["127.0.1.1"] },
    });
    expect(
      Object.fromEntries(buildOneWayPartition({ nodes }, [["manager-1"], ["worker-1"]])),
    ).to.deep.equal({
      "worker-1": { addresses: [], deafTo: ["127.0.1.1"] },
    });
    expect(buildPartitionBlocklists({ nodes }, []).size).to.equal(0);
  });
});

describe("a fault for a joined machine", () => {
  const { shutdownScript, pidFile } = getSupervisorFiles(findInstallation("/home/ada/.local"));
  const commands = [
    ["start", "skein join"],
    ["kill", shutdownScript],
    ["partition", shutdownScript],
    ["pause", `kill -STOP -$(cat ${pidFile})`],
    ["resume", `kill -CONT -$(cat ${pidFile})`],
  ] as const;
  for (const [verb, command] of commands) {
    it(`${verb} names what to run there, with the files of its installation`, () => {
      const lines = explainJoinedNode(verb, "pi").replace("~", "/home/ada").split("\n");
      expect(lines[0]).to.equal(`Cannot ${verb} pi: it runs on another machine`);
      expect(lines).to.include(`On pi, run: ${command}`);
    });
  }
});

import { expect } from "chai";
import type { ApiClient } from "../../api/client.ts";
import { checkNodes, formatAllClear } from "./machine-checks.ts";

const CRUN = { check: "crun", problem: "crun is not installed", remedy: "Run: apt install crun" };
const MACHINE = {
  ...{ name: "", build: "", nodeVersion: "", installed: true, connected: true, uptimeMs: 0 },
  ...{
    diskBytes: 0,
    diskFreeBytes: 0,
    diskLevel: "enough",
    plane: "loopback",
    limits: [],
    lacks: {},
  },
};

/** Checks nodes that respond with these fields, by name. */
function check(nodes: Readonly<Record<string, object>>) {
  const call = async ({ path }: { readonly path: string }) => ({
    ok: true,
    value: { ...MACHINE, wall: Date.now(), ...nodes[path.split("/").at(-1) ?? ""] },
  });
  const listed = Object.keys(nodes).map((name) => ({ id: name, name }));
  return checkNodes({ call } as unknown as ApiClient, listed);
}

describe("the machines that doctor checks", () => {
  it("share one finding for the same fault", async () => {
    const checks = { faults: [CRUN], notes: [] };
    const sound = { checks: { faults: [], notes: [] } };
    const { findings } = await check({ a: { checks }, b: sound, c: { checks } });
    expect(findings.filter((found) => found.check === "crun")).to.deep.equal([
      { object: "nodes a, c", ...CRUN },
    ]);
  });

  it("have a problem if their clock is off", async () => {
    const wall = Date.now() + 3_600_000;
    const { findings } = await check({ a: { wall, checks: { faults: [], notes: [] } } });
    expect(findings.map(({ problem }) => problem).join()).to.match(/^the clock is .+ ahead of/);
  });

  it("have a problem if they do not answer", async () => {
    const call = async () => ({ ok: false, error: { status: 504, message: "no response" } });
    const { findings } = await checkNodes({ call } as unknown as ApiClient, [
      { id: "a", name: "a" },
    ]);
    expect(findings.map(({ problem }) => problem)).to.deep.equal([
      "its machine was not checked: no response",
    ]);
  });

  it("are free of problems only if every check has run and passed", async () => {
    const withNote = (name: string) => ({
      checks: { faults: [], notes: [{ ...CRUN, check: name }] },
    });
    for (const node of ["unchecked", "ports", "relay"].map(withNote)) {
      expect(formatAllClear(await check({ node }))).to.include("Not every check passed");
    }
    const restricted = await check({ node: withNote("low-ports") });
    expect(formatAllClear(restricted)).to.include("No problems found.");
  });

  it("are not taken for sound if their response has no checks", async () => {
    const { findings } = await check({ a: {} });
    expect(findings[0]?.problem).to.equal("its machine was not checked: invalid response");
  });
});

import { expect } from "chai";
import { SteeredRuns } from "./steered-runs.ts";

const [WEB, DB, SHARED] = [80, 5432, 443];

/** Run 1 has the pid 101 and is for web.1. Run 2 has 102 and is for web.2. */
function beginRuns(): SteeredRuns {
  const services = [
    [WEB, new Set(["web"])],
    [DB, new Set(["db"])],
    [SHARED, new Set(["web", "api"])],
  ] as const;
  const runs = new SteeredRuns(new Map<number, ReadonlySet<string>>(services));
  for (const id of [1, 2]) {
    runs.begin(id, `web.${id}`);
    runs.setPid(id, 100 + id);
  }
  return runs;
}

function at(port: number, dialled?: string) {
  return { port, dialled };
}

describe("steered runs", () => {
  it("get their own replica, and leave other clients and services alone (S1)", () => {
    const runs = beginRuns();
    expect(runs.route(at(WEB), 102)).to.equal("web.2");
    expect(runs.route(at(WEB), "other")).to.equal(undefined);
    expect(runs.route(at(DB), 102)).to.equal(undefined);
    expect(runs.route(at(DB, "db.1"), 102)).to.equal("db.1");
    expect([runs.end(1), runs.end(2)]).to.deep.equal(["none", "whole"]);
    expect(runs.route(at(WEB), 102)).to.equal(undefined);
  });

  it("count a replica's own address, and never redirect it", () => {
    const runs = beginRuns();
    for (const pid of [101, 102]) runs.route(at(WEB), pid);
    for (const pid of [101, 102]) expect(runs.route(at(WEB, "web.1"), pid)).to.equal("web.1");
    expect([runs.end(1), runs.end(2)]).to.deep.equal(["whole", "part"]);
  });

  it("are not steered on a port that services share", () => {
    const runs = beginRuns();
    runs.route(at(WEB), 102);
    for (const pid of [101, 102]) expect(runs.route(at(SHARED), pid)).to.equal(undefined);
    expect([runs.end(1), runs.end(2)]).to.deep.equal(["none", "part"]);
  });

  it("are not whole after a client that may have been theirs (S2)", () => {
    for (const [dialled, outcomes] of [
      [undefined, ["part", "part"]],
      ["web.1", ["whole", "part"]],
    ] as const) {
      const runs = beginRuns();
      for (const pid of [101, 102]) runs.route(at(WEB), pid);
      expect(runs.route(at(WEB, dialled), "unknown")).to.equal(dialled);
      expect([runs.end(1), runs.end(2)]).to.deep.equal(outcomes);
    }
  });

  it("are not whole if their pid came late (S2)", () => {
    const runs = beginRuns();
    runs.miss(1);
    runs.route(at(WEB), 101);
    expect(runs.end(1)).to.equal("part");
  });
});

import { expect } from "chai";
import { buildCapabilityOptions } from "./privileges.ts";

describe("capabilities of a task", () => {
  const RAW = "CAP_NET_RAW";
  const rows = [
    { name: "none dropped", rights: {}, root: ["--inh-caps=-all"] },
    {
      name: "one dropped",
      rights: { drop: [RAW] },
      root: ["--bounding-set=-net_raw", "--inh-caps=-all"],
    },
    {
      name: "one alone",
      rights: { drop: ["ALL"], add: [RAW] },
      root: ["--bounding-set=-all,+net_raw", "--inh-caps=-all"],
    },
    {
      name: "added and dropped: added",
      rights: { drop: [RAW], add: [RAW] },
      root: ["--inh-caps=-all"],
    },
    {
      name: "all but one",
      rights: { drop: [RAW], add: ["ALL"] },
      root: ["--bounding-set=-net_raw", "--inh-caps=-all"],
    },
  ];
  for (const { name, rights, root } of rows) {
    it(`of root: ${name}`, () => expect(buildCapabilityOptions(rights, true)).to.deep.equal(root));
  }

  it("of another user: added capabilities are ambient", () => {
    expect(buildCapabilityOptions({ add: [RAW] }, false)).to.deep.equal([
      "--inh-caps=-all,+net_raw",
      "--ambient-caps=-all,+net_raw",
    ]);
    expect(buildCapabilityOptions({ add: ["ALL"], drop: [RAW] }, false)).to.deep.equal([
      "--bounding-set=-net_raw",
      "--inh-caps=-all,+all,-net_raw",
      "--ambient-caps=-all,+all,-net_raw",
    ]);
  });
});

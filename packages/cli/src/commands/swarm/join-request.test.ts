import { expect } from "chai";
import { formatJoinFindings, parseManagerAddress } from "./join-request.ts";

describe("a join", () => {
  it("takes a manager's address with or without its port, or as a URL", () => {
    for (const text of ["10.0.0.1", "tcp://10.0.0.1", "https://10.0.0.1:2377/ca/skein.tgz"]) {
      expect(parseManagerAddress(text)).to.deep.equal({ ok: true, value: "10.0.0.1:2377" });
    }
    expect(parseManagerAddress("[fd00::1]:5000").ok).to.equal(true);
    for (const text of ["", "ssh://me@host", "host:99999", "two words"]) {
      expect(parseManagerAddress(text).ok, text).to.equal(false);
    }
  });

  it("shows a firewall's remedy, and only names what plain programs do not need", () => {
    const findings = ["cgroups", "firewall"].map((check) => ({
      check,
      object: "node a",
      problem: check,
      remedy: `Fix ${check}.`,
    }));
    const text = formatJoinFindings({ findings, notes: [] }, "skein").join("\n");
    expect(text)
      .to.include("Fix firewall.")
      .and.include("resource limits")
      .and.not.include("Fix cgroups.");
  });
});

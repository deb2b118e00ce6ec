/** The example rules for Prometheus are valid, and use only metrics that Skein has. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { findMetrics, readSource } from "./reference/names.ts";

const DIRECTORY = "examples/prometheus";

describe("the example rules for Prometheus", function () {
  it("use only metrics that exist", () => {
    const used = readFileSync(`${DIRECTORY}/rules.yml`, "utf8").match(/\bskein_\w+/g) ?? [];
    const names = new Set(used.map((name) => name.replace(/_bucket$/, "")));
    expect(names).to.include("skein_raft_is_leader");
    expect([...findMetrics(readSource())]).to.include.members([...names]);
  });

  it("pass promtool's check and their own tests", function () {
    const promtool = (...args: string[]) =>
      spawnSync("promtool", args, { cwd: DIRECTORY, encoding: "utf8" });
    if (promtool("--version").error !== undefined) skip(this, "promtool is not installed");
    for (const { status, stdout, stderr } of [
      promtool("check", "rules", "rules.yml"),
      promtool("test", "rules", "rules.test.yml"),
    ]) {
      expect(status, stdout + stderr).to.equal(0);
    }
  });
});

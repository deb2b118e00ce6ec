/** The commands for ulimits, in a real shell of an ordinary user whose hard limit is 64 KiB. */
import { spawnSync } from "node:child_process";
import { readUlimit } from "@skein/common/model/ulimit";
import { expect } from "chai";
import type { RunSpec } from "../engine.ts";
import { buildUlimitCommands } from "./ulimits.ts";

function run(Soft: number, Hard: number) {
  const ulimits = [readUlimit({ Name: "memlock", Soft, Hard })];
  const prelude = buildUlimitCommands({ ulimits } as unknown as RunSpec);
  const script = ["exec 4>&1", "ulimit -l 64", ...prelude, "echo $(ulimit -Sl) $(ulimit -Hl)"];
  const user = process.getuid?.() === 0 ? { uid: 65_534 } : {};
  const options = { ...user, cwd: "/", env: {}, encoding: "utf8" } as const;
  const { stdout, stderr } = spawnSync("/bin/sh", ["-c", script.join("; ")], options);
  return { out: stdout.trim(), err: stderr };
}

describe("a ulimit of a task", () => {
  it("has its soft and its hard value", () => {
    expect(run(8192, 16_384)).to.deep.equal({ out: "8 16", err: "" });
  });

  it("falls back to the node's hard limit for -1, with a warning", () => {
    const { out, err } = run(-1, -1);
    expect(out).to.equal("64 64");
    expect(err).to.match(/^skein: ulimit memlock is not unlimited, this node allows 65536: /);
    expect(run(8192, -1).out).to.equal("8 64");
  });

  it("ends the task with 125 and the remedy when it is above the node's", () => {
    const { out, err } = run(2 ** 20, 2 ** 20);
    expect(out).to.equal("125");
    expect(err).to.match(/^Cannot set ulimit memlock to 1048576: .* 65536: .*LimitMEMLOCK=/);
  });
});

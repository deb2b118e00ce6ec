import { spawnSync } from "node:child_process";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { expect } from "chai";
import { preserveEnvThroughShell } from "./preserve-env.ts";

const GIVEN = {
  PATH: process.env["PATH"] ?? "",
  "spring.datasource.url": "jdbc:a=b",
  "my-key": "two\nlines 'and' \"quotes\" $HOME",
  "1st": "",
  IFS: ",",
  PWD: "/nowhere",
  OPTIND: "none",
  LC_ALL: "xx_XX.UTF-8",
  PERL5OPT: "-Mnothing",
  PLAIN: "1",
};

describe("an environment passed through a shell", () => {
  it("is left alone when every shell would preserve it", () => {
    const env = { PATH: "/bin", _A1: "x", LANG: "C" };
    expect(preserveEnvThroughShell(env)).to.deep.equal({ env, prefix: [] });
  });

  for (const perl of new Set([findHostTool("perl"), ""])) {
    it(`arrives as it was given by ${perl || "env"}`, () => {
      const { env, prefix } = preserveEnvThroughShell(GIVEN, () => perl);
      const script = 'cd /tmp; exec "$@"';
      const ran = spawnSync("/bin/sh", ["-c", script, "sh", ...prefix, "env"], { env });
      expect(ran.stderr.toString()).to.equal("");
      const arrived = `\n${ran.stdout}`;
      for (const pair of Object.entries(GIVEN)) expect(arrived).to.include(`\n${pair.join("=")}\n`);
      expect(arrived).not.to.include("SKEIN");
    });
  }
});

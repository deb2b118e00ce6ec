import { execFileSync } from "node:child_process";
import { expect } from "chai";
import { createProgram } from "../../program.ts";
import { findCompletion } from "./completion-candidates.ts";
import { COMPLETION_SCRIPTS } from "./completion-scripts.ts";

const program = await createProgram();

describe("shell completion", () => {
  const complete = (line: string) => findCompletion(program, line.split(" "));
  const values = (line: string) => complete(line).candidates.map(({ value }) => value);

  it("offers visible commands, options and their choices", () => {
    expect(values("")).to.include("deploy").and.not.include("__complete");
    expect(values("--cluster service node ")).to.include("promote");
    expect(values("help ")).to.include("deploy");
    expect(values("logs --f")).to.include("--follow");
    expect(values("node update --availability ")).to.deep.equal(["active", "pause", "drain"]);
    expect(values("completion ")).to.deep.equal(["bash", "zsh", "fish"]);
  });

  const kinds: Readonly<Record<string, readonly string[]>> = {
    "logs -n 5 ": ["service"],
    "logs web ": ["service"],
    "service rollback web ": [],
    "rm web ": ["service"],
    "exec -it ": ["service"],
    "kill ": ["node"],
    "explain ": ["service", "node"],
    "volume move data ": ["node"],
    "run --network ": ["network"],
    "secret rm ": ["secret"],
    "secret create ": [],
  };
  for (const [line, expected] of Object.entries(kinds)) {
    it(`offers ${expected.join(" and ") || "no"} names after "${line}"`, () => {
      expect(complete(line).kinds).to.deep.equal(expected);
    });
  }

  it("offers nothing within the user's own command, or after an unknown one", () => {
    for (const line of ["run -- node --", "run node --", "exec web ls -", "nosuch "]) {
      expect(values(line), line).to.deep.equal([]);
    }
  });

  it("reads the options that select the cluster", () => {
    expect(complete("--cluster two logs --state-dir=/a=b ").options).to.deep.equal({
      cluster: "two",
      stateDir: "/a=b",
    });
  });

  it("passes whole words from bash, up to the cursor", () => {
    const script = `${COMPLETION_SCRIPTS["bash"]}
      skein() { printf '[%s]\\tdescription\\n' "$@"; }
      COMP_LINE='skein --host unix:///a=b logs web' COMP_POINT=30 _skein
      echo "\${COMPREPLY[@]}"`;
    expect(execFileSync("bash", ["-c", script], { encoding: "utf8" })).to.equal(
      "[__complete] [--] [--host] [unix:///a=b] [logs] []\n",
    );
  });
});

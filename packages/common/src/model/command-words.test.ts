import { posix } from "node:path";
import { expect } from "chai";
import fc from "fast-check";
import { findScriptArgument, hideMisplacedWords } from "./command-words.ts";

describe("the words of a command that an error may name", () => {
  const quote = (program: string): readonly string[] => [
    `${program} is not on worker-2: no such program in PATH`,
    `exec: ${JSON.stringify(program)}: permission denied`,
    `${posix.resolve("/srv", program)} is not accessible to the task's user app`,
  ];

  it("include an ordinary program, and leave other errors alone", () => {
    for (const error of quote("./bin/app")) {
      expect(hideMisplacedWords(error, "./bin/app")).to.equal(error);
    }
    const other = "waiting for volume redis on worker-1";
    expect(hideMisplacedWords(other, "redis hunter2")).to.equal(other);
  });

  it("include the name of a variable that begins the command, with the remedy", () => {
    for (const error of quote("PIN=12")) {
      expect(hideMisplacedWords(error, "PIN=12")).to.equal(
        'exec: "PIN=********": executable file not found; ' +
          "set variables with environment or --env, not in the command",
      );
    }
  });

  it("never include what follows a space or an equals sign", () => {
    const start = fc.constantFrom("TOKEN=", "redis ", "./app --url=", "/bin/app\t", "a.b=");
    const filler = fc.string({ unit: fc.constantFrom(...'a /="\\\n$é'), maxLength: 12 });
    const property = fc.property(start, filler, (shown, hidden) => {
      const program = `${shown}${hidden}ZQXJ`;
      for (const error of quote(program)) {
        expect(hideMisplacedWords(error, program)).not.to.include("ZQXJ");
      }
    });
    fc.assert(property, { numRuns: 300, seed: 1 });
  });

  it("include an interpreter's script, and no other argument", () => {
    expect(findScriptArgument(["/usr/bin/node", "app/server.js"])).to.equal("app/server.js");
    expect(findScriptArgument(["bash", "run.sh"])).to.equal("run.sh");
    for (const first of ["--key=a.js", "KEY=a.js", "key a.js", "key"]) {
      expect(findScriptArgument(["node", first]), first).to.equal(undefined);
    }
  });
});

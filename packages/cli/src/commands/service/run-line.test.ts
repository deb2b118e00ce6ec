import { expect } from "chai";
import {
  checkQuotedCommand,
  describeMisplacedOptions,
  findMisplacedOptions,
  parseRunLine,
  suggestRunUpdate,
} from "./run-line.ts";

function line(options: string, command: readonly string[], isLogged = false) {
  return parseRunLine([...options.split(" "), ...command], command, isLogged);
}

describe("a command in quotes", () => {
  const exists = (program: string) => ["node", "./app", "my app"].includes(program);
  const rows: readonly (readonly [string, string | undefined])[] = [
    ["node src/server.js", "node src/server.js"],
    ['./app --title "a b"', "./app --title 'a b'"],
    ["gunicorn -b $HOST app", "sh -c 'gunicorn -b $HOST app'"],
    ["DEBUG=1 node a.js", "sh -c 'DEBUG=1 node a.js'"],
    ["my app", undefined],
    ["/opt/on the node/app", undefined],
    ["missing", undefined],
  ];
  for (const [given, fixed] of rows) {
    it(`${given} -> ${fixed ?? "unchanged"}`, () => {
      const last = checkQuotedCommand(line("run", [given]), exists)
        ?.split("\n")
        .at(-1);
      expect(last).to.equal(fixed && `Run: skein run -- ${fixed}`);
    });
  }
});

describe("options after the program", () => {
  const rows: readonly (readonly [string, string, string | undefined])[] = [
    ["run", "app -p 80:30 -v", "skein run -p 80:30 --name old --update -- app -v"],
    ["run --name=old", "app --replicas=2", "skein run --name=old --replicas 2 --update -- app"],
    ["run", "app --name web", "skein rm old && skein run --name web -- app"],
    ["run --name old", "etcd --name one", undefined],
    ["run --", "app -p 80:30", undefined],
    ["run", "next dev -p 3000", undefined],
    ["run", "node -e a=1", undefined],
  ];
  for (const [options, command, fixed] of rows) {
    it(`${options} ${command} -> ${fixed ?? "no warning"}`, () => {
      const found = findMisplacedOptions(line(options, command.split(" ")));
      const warning = found && describeMisplacedOptions(found, "old", "skein");
      expect(warning?.split("\nRun: ")[1]).to.equal(fixed);
    });
  }
});

describe("a suggested run line", () => {
  it("repeats the values of variables only on a terminal", () => {
    for (const options of ["run -e KEY=secret", "run -eKEY=secret", "run --env=KEY=secret"]) {
      expect(suggestRunUpdate(line(options, ["app"]), "web")).to.include(options);
      expect(suggestRunUpdate(line(options, ["app"], true), "web")).to.equal("");
    }
  });
});

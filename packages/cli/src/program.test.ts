import { readFileSync } from "node:fs";
import { expect } from "chai";
import { flattenCommands, getCommandPath } from "./commands/shared/command.ts";
import { createProgram } from "./program.ts";

/** One line per command of release 0.1.0: `skein logs: -f --follow …`. */
const RELEASED = new URL("../../../test/fixtures/cli/commands-0.1.0.txt", import.meta.url);

const program = await createProgram();

describe("the skein program", () => {
  const all = flattenCommands(program);
  const commands = all.filter((command) => command.commands.length === 0);
  const findCommand = (path: string) =>
    all.find((command) =>
      [command.name(), ...command.aliases()].some(
        (name) => getCommandPath(command).replace(/\S+$/, name) === path,
      ),
    );

  it("still has every command and flag of release 0.1.0", () => {
    const lines = readFileSync(RELEASED, "utf8").trim().split("\n");
    expect(lines.length).to.be.above(100);
    for (const line of lines) {
      const [path = "", flags = ""] = line.split(":");
      const present = findCommand(path)?.options.flatMap(({ short, long }) => [short, long]);
      expect(present, path).to.include.members(flags.match(/\S+/g) ?? []);
    }
  });

  it("describes every command, argument and option, starting with a capital letter", () => {
    const undescribed = all.flatMap((command) =>
      [
        { name: "", text: command.description() },
        ...[...command.registeredArguments, ...command.options].map((item) => ({
          name: item.name(),
          text: item.description,
        })),
      ]
        .filter(({ text }) => !/^[A-Z]/.test(text))
        .map(({ name }) => `${getCommandPath(command)} ${name}`),
    );
    expect(undescribed).to.deep.equal([]);
  });

  it("lists every command in a group, the common ones first", () => {
    const headings = program.helpInformation().match(/^\S.*:$/gm);
    expect(headings?.slice(0, 2)).to.deep.equal(["Options:", "Common commands:"]);
    expect(headings).not.to.include("Commands:");
  });

  it("groups the options of services, the general ones first", () => {
    for (const path of ["skein run", "skein service create", "skein service update"]) {
      const help = findCommand(path)?.helpInformation() ?? "";
      const general = /^Options:\n(.*?)\n\n/ms.exec(help)?.[1]?.match(/^ {2}-/gm);
      expect(general?.length, path).to.be.within(3, 8);
      expect(help, path).to.match(/^Health check options:\n {2}--health-cmd/m);
    }
  });

  it("gives each short form the options of its long form", () => {
    const flags = (path: string) => findCommand(path)?.options.map((option) => option.flags);
    const longForms = ["stack deploy", "service update", "service rollback", "service inspect"];
    for (const long of longForms) {
      const short = long.replace(/^\w+/, "skein");
      expect(flags(short) ?? [], long).to.deep.equal(flags(`skein ${long}`));
    }
  });

  it("loads only the module of the command that runs, with the same help", async () => {
    const needsAll = ["skein", "skein completion", "skein __complete"];
    for (const command of all) {
      const path = getCommandPath(command);
      const args = ["--json", "--cluster", "up", "--host=x", ...path.split(" ").slice(1)];
      const loaded = flattenCommands(await createProgram(args));
      const same = loaded.find((other) => getCommandPath(other) === path);
      expect(same?.helpInformation(), path).to.equal(command.helpInformation());
      expect(loaded.length === all.length, path).to.equal(needsAll.includes(path));
    }
  });

  it("has docker's nouns and verbs", () => {
    expect(commands.map(getCommandPath)).to.include.members([
      ...["create", "ls", "ps", "inspect", "scale", "update", "rollback", "rm", "logs"].map(
        (verb) => `skein service ${verb}`,
      ),
      ...["ls", "inspect", "ps", "update", "rm"].map((verb) => `skein node ${verb}`),
      ...["create", "ls", "inspect", "rm"].map((verb) => `skein config ${verb}`),
    ]);
  });

  for (const command of commands) {
    it(`${getCommandPath(command)} has examples of itself, and takes the global flags`, () => {
      let help = "";
      command.configureOutput({
        writeOut: (text) => {
          help += text;
        },
      });
      command.outputHelp();
      const [, examples = ""] = help.split("\nExamples:\n");
      expect(examples).to.contain(getCommandPath(command));
      const flags = command.options.map((option) => option.long);
      expect(flags).to.include.members(["--json", "--cluster", "--state-dir", "--host"]);
      expect(new Set(flags).size).to.equal(flags.length);
    });
  }
});

import { readFileSync } from "node:fs";
import { expect } from "chai";
import { CommanderError } from "commander";
import { HELP_LAYOUT } from "./commands/help/groups.ts";
import { findHint } from "./commands/help/guesses.ts";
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

  it("lists every command in a group, the common ones first", async () => {
    const help = (await createProgram()).configureHelp(HELP_LAYOUT).helpInformation();
    const headings = help.match(/^\S.*:$/gm);
    expect(headings?.slice(0, 2)).to.deep.equal(["Options:", "Common commands:"]);
    expect(headings).not.to.include("Commands:");
  });

  it("has a first help of about 30 commands that exist", () => {
    const rows = program.helpInformation().match(/^ {2}\w+(, \w+)*/gm) ?? [];
    const names = rows.flatMap((row) => row.trim().split(", "));
    expect(names.length).to.be.within(20, 30);
    expect(names).to.include.members(["stack", "volume", "secret", "backup"]);
    expect(program.commands.map((command) => command.name())).to.include.members(names);
  });

  describe("the hint for a guess", () => {
    /** Parses the line without running it. */
    async function hintFor(line: string): Promise<string | undefined> {
      const root = await createProgram(line.split(" "));
      let command = root;
      for (const parent of flattenCommands(root)) {
        parent.hook("preSubcommand", (_parent, child) => {
          command = child;
        });
      }
      root.hook("preAction", () => expect.fail(`${line} is valid`));
      const error = await root.parseAsync(line.split(" "), { from: "user" }).catch((e) => e);
      expect(error, line).to.be.instanceOf(CommanderError);
      return findHint(root, command, error.message.replace("error: ", ""));
    }

    const guesses: Readonly<Record<string, string>> = {
      "skein swarm join-token worker": "token, node add, node join pi, swarm token, machine add",
      "skein deploy": "compose, compose up -d, compose -f a.yml up, apply -f a.yml, up --build",
      "skein stack rm STACK": "compose down -v, compose -f a.yml down, stack down shop",
      "skein logs STACK": "compose logs -f",
      "skein stack config": "compose config",
      "skein exec --help": "compose exec web ls, service exec web",
      "skein restart --help": "service restart web, rollout restart web",
      "skein service run": "compose run web ls",
      "skein ls": "services, list, get services, get deployments",
      "skein ps": "get pods, container ls, tasks",
      "skein node ls": "nodes, get nodes, get node, node list",
      "skein image ls": "images",
      "skein rm NAME": "delete all, remove web",
      "skein secret rm NAME": "secret delete key",
      "skein explain": "describe pod web, show web",
      "--availability drain": "drain pi, node drain pi",
      "--availability pause": "cordon pi",
      "skein rollback": "rollout undo web",
      "skein status": "info, rollout status web",
      "skein top": "stats, monit",
      "skein timeline": "events, get events",
      "skein install": "save, startup",
      "skein build": "push app",
      "skein image pull": "pull nginx",
      "skein node promote": "promote pi",
      "skein service create": "create nginx, run --image nginx",
      "skein exec -it": "ssh web, run -it ubuntu, run -dit ubuntu",
      "skein run": "start app.js -i 4, update --build . web, service create --bundle . host",
      "skein update for": "run --env-rm A x, run --force x",
      "--env-add": "update -e A=1 web, update -eA=1 web, service update --env=A=1 web",
      "--publish-add": "update -p 80:80 web, update web --publish 80:80",
      "--label-add": "update -l a=b web, node update --label a=b pi",
      "--mount-add": "update -v a:/a web",
      "--compose-file": "deploy -f a.yml",
      "--limit-memory": "run -m 1g x, service update --memory 1g web",
      "--json": "ls -o json, node ls --format json",
      "Omit it": "ps -a, rm -f web",
    };
    for (const [hint, lines] of Object.entries(guesses)) {
      it(`is ${hint} for ${lines}`, async () => {
        for (const line of lines.split(", ")) expect(await hintFor(line), line).to.include(hint);
      });
    }

    it("leads from every option that only run or only update has to a real one", async () => {
      const flags = (name: string) => findCommand(`skein ${name}`)?.options.map((o) => o.long);
      for (const [used, other] of [
        ["run", "update"],
        ["update", "run"],
      ] as const) {
        const own = flags(used) ?? [];
        for (const flag of flags(other)?.filter((long) => !own.includes(long)) ?? []) {
          const twin =
            flag === "--host-add"
              ? "--add-host"
              : own.find((long) => long === `${flag}-add` || `${long}-add` === flag);
          const hint = await hintFor(`${used} ${flag} x`);
          const expected = new RegExp(
            twin ?? "skein (run|update|service create)|--mount-add|--host-add",
          );
          expect(hint, `${used} ${flag}`).to.match(expected);
        }
      }
    });

    it("is missing where nothing true can be said", async () => {
      for (const line of ["frobnicate", "network prune", "swarm list", "rm -v web", "up --foo"]) {
        expect(await hintFor(line), line).to.equal(undefined);
      }
    });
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

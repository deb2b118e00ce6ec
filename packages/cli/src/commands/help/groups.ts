/** The layout of `--help`: which group each command and option is in, and in what order. */
import { type Command, Help, type HelpConfiguration, type Option } from "commander";
import { flattenCommands, hasServiceOptions } from "../shared/command.ts";

const COMMAND_GROUPS: Readonly<Record<string, string>> = {
  "Common commands:": "up down status run deploy ls ps logs exec dashboard",
  "Services:": "update scale restart rollback inspect rm plan rebalance build import",
  "Resources:": "service stack node network volume secret config image bundle login logout",
  "Troubleshooting:": "doctor alert explain timeline top gossip audit incident replay",
  "Servers and backups:":
    "join leave install uninstall swarm upgrade machine system context backup restore force-new-cluster",
  "Fault injection (local cluster):":
    "chaos demo learn load kill start pause resume partition slow heal",
  "Other commands:": "env completion version help",
};
const COMMAND_ORDER = Object.values(COMMAND_GROUPS).flatMap((names) => names.split(" "));

/** For commands that take the options of a service. The first matching pattern wins. */
const OPTION_GROUPS: Readonly<Record<string, RegExp>> = {
  "Code and command options:":
    /^--(image|no-resolve|with-registry|args|entrypoint|workdir|bundle|build|watch)/,
  "Environment and storage options:": /^--(env|secret|config|volume|mount)/,
  "Network options:": /^--(no-)?(publish|network|own-network|endpoint|dns|add-host|host-|hostname)/,
  "Scheduling options:": /^--(no-)?(mode|schedule|max-|singleton|constraint|placement|replicas-)/,
  "Resource options:": /^--(limit|reserve|generic|ulimit|oom)/,
  "Health check options:": /^--(no-)?health/,
  "Restart and stop options:": /^--(restart|stop)-/,
  "Update options:": /^--(update-|accept|ignore-majority)/,
  "Rollback options:": /^--rollback-/,
  "User and container options:": /^--(no-)?(user|group|cap-|sysctl|read-only|tty|init)/,
  "Label and logging options:": /^--(label|container-label|log-)/,
};
const OPTION_ORDER = Object.keys(OPTION_GROUPS);

const standard = new Help();

export const HELP_LAYOUT: HelpConfiguration = {
  // Arguments after every name would leave no room for the descriptions in 80 columns.
  subcommandTerm: (command) => command.name(),
  visibleCommands(command) {
    const visible = standard.visibleCommands(command);
    const rank = (child: Command): number => COMMAND_ORDER.indexOf(child.name());
    return command.parent === null ? visible.sort((a, b) => rank(a) - rank(b)) : visible;
  },
  visibleOptions(command) {
    const rank = (option: Option): number => OPTION_ORDER.indexOf(option.helpGroupHeading ?? "");
    return standard.visibleOptions(command).sort((a, b) => rank(a) - rank(b));
  },
  // By default, groups appear in the order in which their items were registered.
  groupItems: (_registered, visible, getGroup) => standard.groupItems(visible, visible, getGroup),
};

/** Call this after all commands are registered. */
export function assignHelpGroups(program: Command): void {
  for (const command of flattenCommands(program)) {
    if (command.commands.length > 0) command.helpCommand("help [command]", "Show a command's help");
    if (!hasServiceOptions(command)) continue;
    for (const option of command.options) {
      const heading = OPTION_ORDER.find((name) => OPTION_GROUPS[name]?.test(option.long ?? ""));
      if (heading !== undefined) option.helpGroup(heading);
    }
  }
  for (const command of standard.visibleCommands(program)) {
    for (const [heading, names] of Object.entries(COMMAND_GROUPS)) {
      if (names.split(" ").includes(command.name())) command.helpGroup(heading);
    }
  }
}

/** Names the real command or option for one that a user of another tool has guessed. */
import type { Command } from "commander";
import { findOption, getCommandPath, hasServiceOptions } from "../shared/command.ts";

/**
 * Each key is a pattern for the first words after `skein`, or for a command and its unknown option.
 * The first match wins. `$1` in a hint is the pattern's first group.
 */
export const GUESSES: Readonly<Record<string, string>> = {
  "(node |swarm |machine )?(add|token|tokens)|(node|machine) (join|create|join-token)":
    "To add a machine, run: skein swarm join-token worker",
  "compose(?: -f \\S+)* (logs|ps)": "Run: skein $1 STACK",
  "compose(?: -f \\S+)* (config|ls)": "Run: skein stack $1",
  "(compose( -f \\S+)*|stack) (down|stop|rm)": "To remove a stack, run: skein stack rm STACK",
  "(?:compose|stack|service|rollout) (logs|exec|restart|scale)": "Run: skein $1 --help",
  "compose run": "Run: skein service run SERVICE COMMAND",
  "compose|docker-compose|apply|stack (up|create|update)|up (-f|--build)":
    "To deploy a Compose file, run: skein deploy",
  "(stack )?deploy (-f|--file)": "Use -c, --compose-file <file>.",
  "(get )?(services|svc|deployments?)|get (service|all)|get$|list|ports?": "Run: skein ls",
  "(get )?(pods?|tasks|containers?)": "Run: skein ps",
  "(?:get )?(node|stack|network|volume|secret|config|image|context)s|get (node|secret)":
    "Run: skein $1$2 ls",
  "(service|node|stack|network|volume|secret|config|image|context) list": "Run: skein $1 ls",
  "(service |node |stack |network |volume |secret |config |image )?(delete|remove)":
    "Run: skein $1rm NAME",
  "(service |node )?(describe|show)": "Run: skein explain NAME",
  "(node )?drain": "Run: skein node update --availability drain --wait NODE",
  "(node )?cordon": "Run: skein node update --availability pause NODE",
  "(node )?uncordon": "Run: skein node update --availability active NODE",
  "rollout undo|undo": "Run: skein rollback SERVICE",
  "rollout history|history": "Use skein service history SERVICE, or skein stack history STACK.",
  "rollout|info|cluster-info|cluster|system info": "Run: skein status",
  "set|edit": "Run: skein update --help",
  "expose|port-forward": "Run: skein update --publish-add 8080:3000 SERVICE",
  reload: "Run: skein restart SERVICE",
  "stats|monit": "Run: skein top",
  "events|get events": "Run: skein timeline",
  "log|attach": "Run: skein logs --follow SERVICE",
  "sh|shell|ssh|run -i": "For a shell in a running task, run: skein exec -it TASK sh",
  rmi: "Run: skein image rm IMAGE",
  "system prune": "Run: skein image prune",
  "push|tag": "The cluster distributes images itself. Use skein build, or skein image load.",
  "save|startup|resurrect": "The cluster remembers its services. To start at boot: skein install",
  "volume create": "Tasks create their volumes.",
  "start (-i|--name|--watch)": "To start a program, use skein run.",
  "(run|service create) --image": "To run an image, use skein service create IMAGE.",
  "run --rm": "For a command that runs once, use --mode replicated-job.",
  "(service )?update (-v|--volume)": "Use --mount-add type=volume,source=NAME,target=PATH.",
  "(service )?update --add-host": "Use --host-add.",
  "(service )?update --env-file": "Use --env-add for each variable, or skein run --update.",
  "(run|plan|service create) --host-add": "Use --add-host.",
  "(run|service create) --ports?": "Use --publish, as in -p 8080:3000.",
  "(run|update|service create|service update) (-m|--memory)": "Use --limit-memory.",
  "(run|update|service create|service update) --cpus": "Use --limit-cpu.",
  "(run|update|service create|service update) --restart": "Use --restart-condition.",
  "(service )?scale --replicas": "Run: skein scale SERVICE=REPLICAS",
  "(service )?logs --lines": "Use --tail.",
  "(service )?(ps|ls) (-a|--all)|(service |stack )?rm (-f|--force)":
    "Omit it: that is the default.",
  ".*(ls|ps|inspect|status) (-o|--output|--format)": "Use --json.",
  "-v": "Run: skein version",
};

/** `reason` is the parser's error for `command`, a descendant of `program` or that itself. */
export function findHint(program: Command, command: Command, reason: string): string | undefined {
  const [, verb, flag] = /^unknown (?:command '(.*?)'|option '(--[^=']*|-.))/.exec(reason) ?? [];
  if ((verb ?? flag) === undefined) return undefined;
  const line = `${getCommandPath(command)} ${flag ?? command.args.join(" ")}`;
  for (const [words, hint] of Object.entries(GUESSES)) {
    const pattern = new RegExp(`^skein (?:${words})(?: .*)?$`, "s");
    if (pattern.test(line)) return line.replace(pattern, hint);
  }
  if (flag !== undefined) return suggestOption(program, command, flag);
  // Only for a bare verb: `image prune` is not what `network prune` means.
  const noun = command.commands.find((child) => child.commands.some((sub) => sub.name() === verb));
  return noun && `Run: ${getCommandPath(noun)} ${verb}`;
}

/** A new service takes `--env`, where an update takes `--env-add`. */
function suggestOption(program: Command, command: Command, flag: string): string | undefined {
  // Of `update` and `run`, the last is the closer to `service create`.
  const owner = program.commands.findLast(
    (other) => hasServiceOptions(other) && findOption(other, flag) !== undefined,
  );
  const long = findOption(owner, flag)?.long ?? flag;
  const own = findOption(command, long.endsWith("-add") ? long.slice(0, -4) : `${long}-add`);
  if (own !== undefined) return `Use ${own.flags}.`;
  return owner && hasServiceOptions(command) ? `Use skein ${owner.name()} for ${flag}.` : undefined;
}

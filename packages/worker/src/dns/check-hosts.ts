/** Finds the host names that a health check's command may call. */

/** Bounds the message to the data plane. A command names its hosts long before that. */
const CHECK_HOSTS_MAX = 256;

/**
 * The words of the command that can be host names, in lower case, with variables replaced by their
 * values. Programs and paths are left out: `consul members` does not call the service `consul`.
 */
export function listCheckHosts(
  argv: readonly string[],
  env: Readonly<Record<string, string>>,
): readonly string[] {
  const script = (argv[1] === "-c" ? argv.slice(2) : argv)
    .join(" ")
    .replaceAll(/\$\{?(\w+)/g, (_all, name: string) =>
      Object.hasOwn(env, name) ? `${env[name]} ` : " ",
    );
  const words = script
    .split(/[;|&\n]/)
    .map((command) => command.replace(/^\s*(?:exec\s+)?[\w./-]+/, ""))
    .flatMap((rest) => [...rest.matchAll(/(\/*)([\w.-]+)/g)])
    .flatMap(([, slashes, word = ""]) => (slashes === "/" ? [] : [word.toLowerCase()]))
    // `mysqladmin -hdb ping` joins the option and its value.
    .map((word) => word.replace(/^-h(?=.)/, "").replace(/\.$/, ""));
  return [...new Set(words)].slice(0, CHECK_HOSTS_MAX);
}

/**
 * Passes an environment through a shell unchanged. A shell drops names that are not identifiers
 * (`my-key`, `spring.datasource.url`), overwrites some variables (IFS, PWD), and refuses to start
 * with others (OPTIND). Such variables are renamed, and a helper after the last shell restores
 * them.
 */
import {
  isPerlVariable,
  isShellIdentifier,
  isShellVariable,
} from "@skein/common/model/system-variables";
import { findHostTool } from "@skein/common/system/process/host-tool";

const PREFIX = "SKEIN_CARRIED_";

const PERL_SCRIPT = [
  `for (grep /^${PREFIX}/, keys %ENV)`,
  "{ my ($name, $value) = split /=/, delete $ENV{$_}, 2; $ENV{$name} = $value }",
  'exec { $ARGV[0] } @ARGV; print STDERR "$ARGV[0]: $!\\n"; exit 126',
].join(" ");

export interface PreservedEnv {
  /** An environment that every shell passes on unchanged. */
  readonly env: Readonly<Record<string, string>>;
  /** A command prefix that restores the variables. Usually empty. */
  readonly prefix: readonly string[];
}

export function preserveEnvThroughShell(
  env: Readonly<Record<string, string>>,
  perl: () => string = () => findHostTool("perl"),
): PreservedEnv {
  if (!Object.keys(env).some(isChanged)) return { env, prefix: [] };
  const isEncoded = (name: string): boolean => isChanged(name) || isPerlVariable(name);
  const all = Object.entries(env);
  const encoded = all
    .filter(([name]) => isEncoded(name))
    .map(([name, value], at) => [`${PREFIX}${at}`, `${name}=${value}`] as const);
  const others = all.filter(([name]) => !isEncoded(name));
  const names = encoded.map(([name]) => name);
  return {
    env: Object.fromEntries([...others, ...encoded]),
    prefix: buildRestorePrefix(perl(), names),
  };
}

function isChanged(name: string): boolean {
  return !isShellIdentifier(name) || isShellVariable(name);
}

/** Falls back to `env` without perl. Other users can read its arguments for the moment it runs. */
function buildRestorePrefix(perl: string, names: readonly string[]): readonly string[] {
  if (perl !== "") return [perl, "-e", PERL_SCRIPT, "--"];
  const unsets = names.map((name) => `-u ${name}`);
  const assignments = names.map((name) => `"$${name}"`);
  return ["/bin/sh", "-c", `exec env ${unsets.join(" ")} ${assignments.join(" ")} "$@"`, "sh"];
}

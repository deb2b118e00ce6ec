/** Starts the running program once more. */

/** The arguments for Node.js. Without `--`, it would read an --env-file in `args` itself. */
export function buildSelfArguments(args: readonly string[]): readonly string[] {
  return [...process.execArgv, "--", process.argv[1] ?? "", ...args];
}

/** `skein chaos` as a call of the library. */
import type { ClusterCommandRunner } from "./cluster-command.ts";
import type { ChaosOptions, ChaosReport } from "./declarations.ts";

export async function runChaos(
  command: ClusterCommandRunner,
  name: string,
  { allowCrashes, check, maxOutageMs, only, timeoutMs }: ChaosOptions = {},
): Promise<ChaosReport> {
  const args = ["chaos", "--json", name];
  if (allowCrashes) args.push("--allow-crashes");
  if (check !== undefined) args.push(`--check=${check}`);
  if (maxOutageMs !== undefined) args.push(`--max-outage=${maxOutageMs}ms`);
  if (only !== undefined) args.push(`--only=${only}`);
  if (timeoutMs !== undefined) args.push(`--timeout=${timeoutMs}ms`);

  const { code, out, err } = await command.attempt(args);
  if (out === "") throw new Error(`skein ${args.join(" ")}: exit ${code}: ${err}`);

  const report: ChaosReport = JSON.parse(out);
  for (const warning of report.warnings) process.emitWarning(warning);
  return report;
}

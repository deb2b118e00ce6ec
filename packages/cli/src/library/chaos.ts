/** `skein chaos` as a call of the library. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { resolveSocketDirectory } from "../local/state-directory.ts";
import type { ClusterCommandRunner } from "./cluster-command.ts";
import { serveDataFunctions } from "./data-server.ts";
import type { ChaosOptions, ChaosReport } from "./declarations.ts";

export async function runChaos(
  command: ClusterCommandRunner,
  stateDir: string,
  names: string | readonly string[],
  options: ChaosOptions = {},
): Promise<ChaosReport> {
  const args = ["chaos", "--json", ...[names].flat(), ...listChaosFlags(options)];
  const { write, list } = options;
  if (write === undefined && list === undefined) return fetchReport(command, args);
  if (typeof write !== "function" || typeof list !== "function") {
    throw new TypeError(
      `Cannot test ${[names].flat().join(" ")}: write and list must both be functions\n` +
        "write(id) stores an ID through the app, and list() returns the stored IDs.",
    );
  }

  const socket = join(resolveSocketDirectory(stateDir), `${randomBytes(3).toString("hex")}.sock`);
  const close = await serveDataFunctions(socket, { write, list });
  return fetchReport(command, args, { SKEIN_DATA_SOCKET: socket }).finally(close);
}

function listChaosFlags(options: ChaosOptions): readonly string[] {
  const { allowCrashes, check, maxOutageMs, only, randomMs, seed, skip = [], timeoutMs } = options;
  const flags = [skip].flat().map((fault) => `--skip=${fault}`);
  if (allowCrashes) flags.push("--allow-crashes");
  if (options.allowDiscardedDatabases) flags.push("--allow-discarded-databases");
  if (options.allowDuplicates) flags.push("--allow-duplicates");
  if (options.staleReads === false) flags.push("--no-stale-reads");
  if (check !== undefined) flags.push(`--check=${check}`);
  if (options.junit !== undefined) flags.push(`--junit=${options.junit}`);
  if (maxOutageMs !== undefined) flags.push(`--max-outage=${maxOutageMs}ms`);
  flags.push(...[only ?? []].flat().map((fault) => `--only=${fault}`));
  if (randomMs !== undefined) flags.push(`--random=${randomMs}ms`);
  if (seed !== undefined) flags.push(`--seed=${seed}`);
  if (timeoutMs !== undefined) flags.push(`--timeout=${timeoutMs}ms`);
  return flags;
}

async function fetchReport(
  command: ClusterCommandRunner,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<ChaosReport> {
  const { code, out, err } = await command.attempt(args, { env });
  if (out === "") throw new Error(`skein ${args.join(" ")}: exit ${code}: ${err}`);

  const report: ChaosReport = JSON.parse(out);
  for (const warning of report.warnings) process.emitWarning(warning);
  return report;
}

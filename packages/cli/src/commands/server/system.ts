/** `skein system …`. Unlike Docker's, `df` shows every node. */
import { STATE_DIRECTORIES } from "@skein/common/api/machine-info";
import { formatSize } from "../../output/text.ts";
import { getDiskLevel } from "../../server/machine-warnings.ts";
import { listMachines } from "../../server/machines.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { connectApi } from "../shared/requests.ts";
import { type GlobalFlags, orFail, printJson, printNotice, printTable } from "../shared/target.ts";
import { dialStdio } from "./dial-stdio.ts";

export function addSystemCommands(program: SkeinCommand): void {
  const system = program.subcommand("system", "Inspect disks");
  system
    .subcommand("df", "Show each node's disk usage")
    .examples("skein system df")
    .run(showDiskUsage);
  system
    .subcommand("dial-stdio", "Connect stdio to the local node")
    .examples("skein system dial-stdio")
    .run(dialStdio);
}

async function showDiskUsage(flags: GlobalFlags): Promise<void> {
  const what = "show disk usage";
  const machines = orFail(await listMachines(await connectApi(flags, what), "disk"), what);
  const reports = machines.flatMap(({ name, info }) => {
    if (info.ok)
      return {
        name,
        ...info.value.disk,
        free: info.value.diskFreeBytes,
        level: getDiskLevel(info.value),
      };
    printNotice(`! ${name}: ${info.error}`);
    return [];
  });
  if (flags.json === true) return printJson(reports);
  const columns = [...STATE_DIRECTORIES, "free"];
  // A size is missing if measuring took too long, or if the node is of an earlier release.
  printTable(
    ["NODE", ...columns.map((column) => column.toUpperCase()), "LEVEL"],
    reports.map((row) => [
      row.name,
      ...columns.map((key) => formatSize(Reflect.get(row, key))),
      row.level,
    ]),
  );
}

/** `skein system …`. Unlike Docker's, `df` shows every node. */
import { type MachineInfo, STATE_DIRECTORIES } from "@skein/common/api/machine-info";
import { formatSize } from "../../output/text.ts";
import { listMachines } from "../../server/machines.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { connectApi } from "../shared/requests.ts";
import {
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
  printTable,
} from "../shared/target.ts";
import { dialStdio } from "./dial-stdio.ts";

/** Every container has a small layer. The table leaves out services with less than this. */
const LISTED_LAYER_BYTES_MIN = 1_000_000;

/** The writable layers of one service on one node. A size is missing if measuring took too long. */
interface ServiceLayers {
  readonly service: string;
  readonly bytes: number | undefined;
  readonly endedBytes: number | undefined;
}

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
  const api = await connectApi(flags, what);
  const [disks, layers] = await Promise.all([
    listMachines(api, "disk"),
    listMachines(api, "layers"),
  ]);
  const reports = orFail(disks, what).flatMap(({ id, name, info }) => {
    const own = orFail(layers, what).find((machine) => machine.id === id)?.info;
    if (info.ok)
      return {
        name,
        ...info.value.disk,
        free: info.value.diskFreeBytes,
        level: info.value.diskLevel,
        layers: sumLayers(own?.ok ? own.value.layers : []),
      };
    printNotice(`! ${name}: ${info.error}`);
    return [];
  });
  if (flags.json === true) return printJson(reports);
  const columns = [...STATE_DIRECTORIES, "free"];
  // A size is missing if measuring took too long.
  printTable(
    ["NODE", ...columns.map((column) => column.toUpperCase()), "LEVEL"],
    reports.map((row) => [
      row.name,
      ...columns.map((key) => formatSize(Reflect.get(row, key))),
      row.level,
    ]),
  );

  const rows = reports.flatMap((report) =>
    report.layers
      .filter(({ bytes }) => bytes === undefined || bytes >= LISTED_LAYER_BYTES_MIN)
      .map((row) => [row.service, report.name, formatSize(row.bytes), formatSize(row.endedBytes)]),
  );
  if (rows.length === 0) return;
  print("");
  printTable(["SERVICE", "NODE", "WRITABLE LAYERS", "OF ENDED TASKS"], rows);
}

/** The largest first. */
function sumLayers(layers: MachineInfo["layers"] = []): readonly ServiceLayers[] {
  const sum = (some: typeof layers): number | undefined =>
    some.some(({ bytes }) => bytes === undefined)
      ? undefined
      : some.reduce((total, { bytes = 0 }) => total + bytes, 0);

  return [...new Set(layers.map(({ service }) => service))]
    .map((service) => {
      const own = layers.filter((layer) => layer.service === service);
      return { service, bytes: sum(own), endedBytes: sum(own.filter(({ hasEnded }) => hasEnded)) };
    })
    .sort((a, b) => (b.bytes ?? Number.MAX_VALUE) - (a.bytes ?? Number.MAX_VALUE));
}

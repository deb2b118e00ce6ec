/** `skein image prune` removes unused images now, or sets when the cluster does so itself. */
import { toStoredDuration } from "@skein/common/model/duration-label";
import { parseImagePruneDelay } from "@skein/common/model/image-prune";
import { Option } from "commander";
import * as v from "valibot";
import { formatSize } from "../../output/text.ts";
import { updateClusterLabels } from "../shared/cluster-labels.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues } from "../shared/flag-parsers.ts";
import { buildFilterQuery, callApi, connectApi } from "../shared/requests.ts";
import { type GlobalFlags, orFail, print, printJson } from "../shared/target.ts";

interface PruneFlags extends GlobalFlags {
  readonly all?: boolean;
  readonly filter?: readonly string[];
  readonly auto?: string;
}

const reportSchema = v.object({
  ImagesDeleted: v.nullable(v.array(v.record(v.string(), v.string()))),
  SpaceReclaimed: v.number(),
});

export function addImagePruneCommand(image: SkeinCommand): void {
  const auto = new Option(
    "--auto <delay>",
    "From now on, remove pulled and nameless images that are unused for this long, or off",
  );
  image
    .subcommand("prune", "Remove nameless images that no service, container or rollback uses")
    .option("-a, --all", "Also remove named ones, even if they were built or loaded")
    .option("--filter <filter>", "Filter by until or label, as in until=168h", collectValues)
    .option("-f, --force", "Accepted as in Docker. This command never prompts")
    .addOption(auto.conflicts(["all", "filter"]))
    .examples("skein image prune", "skein image prune --all", "skein image prune --auto 24h")
    .run((flags: PruneFlags) =>
      flags.auto === undefined ? prune(flags) : setPruneDelay(flags.auto, flags),
    );
}

async function prune(flags: PruneFlags): Promise<void> {
  const what = "prune images";
  const filters = [...(flags.filter ?? []), ...(flags.all === true ? ["dangling=false"] : [])];
  const query = buildFilterQuery(filters, what);
  const request = { method: "POST", path: "/images/prune", query, timeoutMs: 0 } as const;
  const report = v.parse(reportSchema, await callApi(await connectApi(flags, what), request, what));
  if (flags.json === true) return printJson(report);
  for (const [action, name] of (report.ImagesDeleted ?? []).flatMap((row) => Object.entries(row)))
    print(`${action}: ${name}`);
  print(`${formatSize(report.SpaceReclaimed)} freed`);
}

async function setPruneDelay(delay: string, flags: GlobalFlags): Promise<void> {
  const what = "set the pruning of images";
  const delayMs = orFail(parseImagePruneDelay(delay), what);
  const labels = { "skein.images.prune-after": toStoredDuration(delay) };
  await updateClusterLabels(await connectApi(flags, what), what, labels);
  if (flags.json === true) return printJson({ delayMs: delayMs ?? null });
  if (delayMs === undefined) return print("Images are no longer pruned automatically.");
  print(`Pulled and nameless images are removed when they have been unused for ${delay}.`);
}

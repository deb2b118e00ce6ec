/** `skein backup --verify`: the leader restores the newest off-site backup to scratch space. */
import { randomUUID } from "node:crypto";
import type { EndpointResponse } from "@skein/common/api/responses";
import { tryCallRoute } from "../../api/typed-call.ts";
import { createProgressLine } from "../../output/progress.ts";
import { formatSize } from "../../output/text.ts";
import { formatCopyId } from "../resource/volume-set-text.ts";
import { connectApi, toCommandError } from "../shared/requests.ts";
import { type GlobalFlags, print, printJson, printNotice } from "../shared/target.ts";
import { formatBackupTime } from "./select-backup.ts";

export async function verifyOffsite(flags: GlobalFlags): Promise<void> {
  const what = "verify the backup";
  const api = await connectApi(flags, what);
  const query = { id: randomUUID() };
  printNotice("Restoring the newest backup to scratch space on the leader.");
  const line = createProgressLine(process.stderr, true);
  let announced = 0;

  // The leader holds each request for a second.
  for (;;) {
    const reply = await tryCallRoute(api, "POST /skein/v1/backup/verify", { query });
    line.done();
    if (!reply.ok) throw toCommandError(reply.error, what);
    const { isDone, progress } = reply.value;
    if (isDone) return printResults(reply.value, flags);
    if (progress === undefined) continue;

    const { name, number, count, bytes, total } = progress;
    if (number !== announced) printNotice(`Verifying ${name} (${number} of ${count})`);
    announced = number;
    if (total > 0) line.update(`${formatSize(bytes)} of ${formatSize(total)}`);
  }
}

function printResults(
  { items, skipped = [] }: EndpointResponse<"POST /skein/v1/backup/verify">,
  flags: GlobalFlags,
): void {
  for (const { name, node, setId: id } of skipped) {
    const command = `skein volume discard ${name.split(",")[0]} --copy ${formatCopyId({ id })}`;
    printNotice(`${name} on ${node}: skipped, because it was deleted`);
    printNotice(`  To delete its snapshots too, run: ${command} --snapshots`);
  }

  if (items.some(({ error }) => error !== undefined)) process.exitCode = 1;
  if (flags.json === true) return printJson(items);
  for (const { name, node, takenAt = 0, error } of items) {
    const result = error ? `not verified: ${error}` : `ok, as of ${formatBackupTime(takenAt)}`;
    const [cause, ...remedy] = result.split("\n");
    print(`${name}${node && ` on ${node}`}: ${cause}`);
    for (const line of remedy) print(`  ${line}`);
  }
  print("To see what backups leave out, run: skein backup --status");
}

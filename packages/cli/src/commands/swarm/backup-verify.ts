/** `skein backup --verify`: the leader restores the newest off-site backup to scratch space. */
import { randomUUID } from "node:crypto";
import { OLD_MANAGER } from "@skein/common/model/features";
import { tryCallRoute } from "../../api/typed-call.ts";
import { connectApi, toCommandError } from "../shared/requests.ts";
import { CommandError, type GlobalFlags, print, printJson, printNotice } from "../shared/target.ts";
import { formatBackupTime } from "./select-backup.ts";

export async function verifyOffsite(flags: GlobalFlags): Promise<void> {
  const what = "verify the backup";
  const api = await connectApi(flags, what);
  const query = { id: randomUUID() };
  printNotice("Restoring the newest backup to scratch space on the leader.");
  // The leader holds each request for a second.
  for (;;) {
    const reply = await tryCallRoute(api, "POST /skein/v1/backup/verify", { query });
    if (!reply.ok) {
      if (reply.error.status === 404) throw new CommandError(`Cannot ${what}: ${OLD_MANAGER}`);
      throw toCommandError(reply.error, what);
    }
    const { isDone, items } = reply.value;
    if (!isDone) continue;
    if (items.some(({ error }) => error !== undefined)) process.exitCode = 1;
    if (flags.json === true) return printJson(items);
    for (const { name, node, takenAt = 0, error } of items) {
      const result = error ? `not verified: ${error}` : `ok, as of ${formatBackupTime(takenAt)}`;
      print(`${name}${node && ` on ${node}`}: ${result.replaceAll("\n", "\n  ")}`);
    }
    return print("To see what backups leave out, run: skein backup --status");
  }
}

/** POST /skein/v1/backup/verify. The client repeats it with the same `id` until it is done. */
import { setTimeout as sleep } from "node:timers/promises";
import { requestId } from "@skein/common/ids";
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import { errorReply, typedJson } from "@skein/common/system/http/reply";
import { markDamaged } from "../../../leader/volumes/sets/attempts.ts";
import { writeSets } from "../../../leader/volumes/sets/rows.ts";
import { isRehearsal } from "../../../store/rehearsal.ts";
import { getParameter } from "../request.ts";
import { skeinHandler } from "./skein.ts";

/** Clients hedge after a longer wait than this. */
const WAIT_MS = 1000;
/** A write fails if the controller has changed the set meanwhile. */
const WRITES_MAX = 5;

export const verifyBackup = skeinHandler("verify the backup", ["id"], async (backend, request) => {
  const { view, offsite } = backend;
  if (!offsite || !view.secretByName(OFFSITE_SECRET) || isRehearsal(view)) {
    const text = "this cluster has written no off-site backup\nRun: skein backup --to DESTINATION";
    return errorReply(409, "backup-destination", `Cannot verify the backup: ${text}`);
  }
  const mark = async (setId: string, error: string): Promise<void> => {
    for (let attempt = 0; attempt < WRITES_MAX; attempt += 1) {
      const set = view.volumeSets.get(setId);
      const command = set && writeSets(markDamaged(set, error, backend.wall()));
      if (!command || (await backend.propose(command, requestId(backend.newId()))).ok) return;
    }
  };
  const id = getParameter(request, "id");
  if (!id) return errorReply(400, "bad-request", "Cannot verify the backup: id is required");
  const { state, ended } = (await offsite.load()).verify(id, mark);
  await Promise.race([ended, sleep(WAIT_MS)]);
  return typedJson<"POST /skein/v1/backup/verify">(state);
});

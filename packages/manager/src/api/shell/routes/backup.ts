/**
 * /skein/v1/backup: the cluster as one encrypted file, and the state of scheduled backups. The
 * client derives the file's key, so its passphrase never reaches a manager. The store key, which
 * encrypts secrets, leaves this process only in encrypted form.
 */

import type { ServerResponse } from "node:http";
import type { NodeId } from "@skein/common/ids";
import { backupReportSchema, offsiteReportSchema } from "@skein/common/model/backup-schedule";
import { decodeWith, id } from "@skein/common/schema";
import { checkSealedFileHeader, type SealedFileKey } from "@skein/common/system/crypto/sealed-file";
import { empty, errorReply, orThrow, typedJson } from "@skein/common/system/http/reply";
import { backupRequestSchema } from "@skein/common/wire/backup";
import * as v from "valibot";
import { openClusterBackup } from "../../../backups/shell/contents.ts";
import { readBackupPlan } from "../../../store/backups/schedule.ts";
import { describeBackupSchedule } from "../../status/backup-problems.ts";
import { proposeWrite } from "../handler.ts";
import { type ApiRequest, jsonBody } from "../request.ts";
import { verifyBackup } from "./backup-verify.ts";
import { OFFSITE_HANDLERS } from "./offsite.ts";
import { skeinHandler } from "./skein.ts";

const CONTENT_TYPE = "application/octet-stream";
const KEY_BYTES = 32;

const backUp = skeinHandler("back up the cluster", [], (backend, request) => {
  const key = readKey(request);
  if (key === undefined) {
    return errorReply(
      400,
      "bad-request",
      "Cannot back up the cluster: header and key are required",
    );
  }
  const { cluster } = backend.view;
  if (cluster === undefined) {
    return errorReply(
      503,
      "not-ready",
      "Cannot back up the cluster: it is still initializing\nTry again.",
    );
  }
  const backup = openClusterBackup(backend, cluster, key);
  if (!backup.ok) {
    return errorReply(500, "keys-unavailable", `Cannot back up the cluster: ${backup.error}`);
  }
  const run = (response: ServerResponse): void => {
    response.on("error", () => undefined);
    // A truncated file fails to decrypt, so the client notices any failure here.
    void send(request, response, backup.value.chunks).catch(() => response.destroy());
  };
  return { kind: "stream", contentType: CONTENT_TYPE, run };
});

function readKey(request: ApiRequest): SealedFileKey | undefined {
  const body = jsonBody(request);
  const decoded = body.ok ? decodeWith(backupRequestSchema, body.value) : body;
  if (!decoded.ok) return undefined;
  const header = checkSealedFileHeader(Buffer.from(decoded.value.header, "base64"));
  const key = Buffer.from(decoded.value.key, "base64");
  return header.ok && key.length === KEY_BYTES ? { header: header.value, key } : undefined;
}

/** Sends one slice per step of the budget, and no faster than the client reads. */
async function send(
  { budget, route }: ApiRequest,
  response: ServerResponse,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  for await (const chunk of chunks) {
    if (chunk.length > 0) response.write(chunk);
    if (!(await budget.writable(route.name, response))) return;
  }
  response.end();
}

const showSchedule = skeinHandler("show the scheduled backups", [], (backend) => {
  const plan = readBackupPlan(backend.view);
  if (!plan.ok) {
    const message = `Cannot show the scheduled backups: ${plan.error}\nRun: skein status`;
    return errorReply(409, "backup-settings", message);
  }
  const now = { wall: backend.wall(), reachable: backend.status().reachable };
  return typedJson<"GET /skein/v1/backup/schedule">(
    describeBackupSchedule(backend.view, plan.value, now),
  );
});

const reportRequestSchema = v.union([
  v.object({ nodeId: id<NodeId>(), report: backupReportSchema }),
  v.object({ nodeId: id<NodeId>(), offsite: offsiteReportSchema }),
]);

/** Each manager sends this after a scheduled backup. */
const storeReport = skeinHandler("report a backup", [], async (backend, request) => {
  const decoded = decodeWith(reportRequestSchema, orThrow(jsonBody(request)));
  if (!decoded.ok) {
    return errorReply(400, "bad-request", `Cannot report a backup: ${decoded.error.reason}`);
  }
  const written = await proposeWrite(backend, request, {
    command:
      "report" in decoded.value
        ? { kind: "report-backup", ...decoded.value }
        : { kind: "report-offsite", ...decoded.value },
    operation: "the report of a backup",
  });
  return written.ok ? empty(204) : written.error;
});

export const BACKUP_HANDLERS = {
  ...OFFSITE_HANDLERS,
  "skein-backup": backUp,
  "backup-verify": verifyBackup,
  "backup-schedule": showSchedule,
  "backup-report": storeReport,
} as const;

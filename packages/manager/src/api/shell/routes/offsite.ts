/** /skein/v1/backup/offsite: the destination of off-site backups. No response has a credential. */
import { setTimeout as sleep } from "node:timers/promises";
import { secretId } from "@skein/common/ids";
import {
  type Destination,
  encodeDestination,
  OFFSITE_SCHEDULE_DEFAULT,
  OFFSITE_SECRET,
  offsiteRequestSchema,
} from "@skein/common/model/offsite";
import { CREDENTIALS_BYTES_MAX, parseDestination } from "@skein/common/model/offsite-destination";
import { findZoneError, parseSchedule } from "@skein/common/schedule";
import { decodeWith } from "@skein/common/schema";
import { errorReply, orThrow, type Reply, typedJson } from "@skein/common/system/http/reply";
import { describeOffsite } from "../../../backups/offsite-status.ts";
import { isRehearsal } from "../../../store/rehearsal.ts";
import type { ApiBackend } from "../backend.ts";
import { proposeWrite } from "../handler.ts";
import { type ApiRequest, jsonBody } from "../request.ts";
import { createSecretCipher, getKeyring } from "./secrets.ts";
import { skeinHandler } from "./skein.ts";

/** A check may take minutes, and no request may. Clients hedge after a longer wait than this. */
const CHECK_WAIT_MS = 1000;
const CANNOT = "Cannot use the destination";

const inspect = skeinHandler("show the off-site backups", [], async (backend) => {
  const destination = (await findStored(backend))?.url ?? null;
  const state = describeOffsite(backend.view, {
    wall: backend.wall(),
    leader: backend.config.nodeId,
    reachable: backend.status().reachable,
    findProgress: (setId) =>
      backend.listJobProgress?.(setId).find(({ job }) => job.kind === "backup")?.progress,
  });
  return typedJson<"GET /skein/v1/backup/offsite">({ destination, ...state });
});

async function findStored({ view, offsite }: ApiBackend): Promise<Destination | undefined> {
  if (view.secretByName(OFFSITE_SECRET) === undefined) return undefined;
  // One that cannot be read is reported as a failed backup, and must not keep a new one out.
  return offsite
    ?.load()
    .then((access) => access.readDestination())
    .catch(() => undefined);
}

const configure = skeinHandler("use the destination", [], async (backend, request) => {
  const reject = (reason: string): Reply => errorReply(400, "bad-request", `${CANNOT}: ${reason}`);
  const body = decodeWith(offsiteRequestSchema, orThrow(jsonBody(request)));
  // The decoder's own message would quote the value.
  if (!body.ok) return reject("id and url are required, and all fields are strings");
  const { id, credentials = "", passphrase = "", schedule = OFFSITE_SCHEDULE_DEFAULT } = body.value;
  if (Math.max(credentials.length, passphrase.length) > CREDENTIALS_BYTES_MAX) {
    return reject(
      `the credentials and the passphrase may have ${CREDENTIALS_BYTES_MAX} bytes each`,
    );
  }
  const { view, offsite } = backend;
  if (isRehearsal(view)) {
    const remedy = "To replace the original cluster, run: skein swarm update --end-rehearsal";
    return reject(`this cluster is a rehearsal, and writes no backups\n${remedy}`);
  }
  const destination = parseDestination(body.value, await findStored(backend));
  if (!destination.ok) return reject(destination.error);
  if (view.cluster === undefined || offsite === undefined) {
    return errorReply(503, "not-ready", `${CANNOT}: the cluster is still initializing\nTry again.`);
  }
  const times = parseSchedule(schedule);
  const invalid = times.ok ? findZoneError(times.value.zone) : times.error;
  if (invalid !== undefined) return reject(`the schedule is invalid: ${invalid}`);
  const creation = (await offsite.load()).create(id, destination.value);
  const checked = await Promise.race([creation, sleep(CHECK_WAIT_MS, undefined)]);
  if (checked === undefined) {
    return typedJson<"POST /skein/v1/backup/offsite">({ isStored: false }, 202);
  }
  if (checked.ok) return store(backend, request, checked.value);
  const message = `${CANNOT}: on ${backend.config.name}, ${checked.error.reason}`;
  if (checked.error.isWrongPassphrase) return errorReply(409, "wrong-passphrase", message);
  return errorReply(409, "backup-destination", message);
});

async function store(
  backend: ApiBackend,
  request: ApiRequest,
  destination: Destination,
): Promise<Reply> {
  const done = typedJson<"POST /skein/v1/backup/offsite">({ isStored: true });
  const cipher = createSecretCipher(getKeyring(backend));
  const value = Buffer.from(encodeDestination(destination));
  const old = backend.view.secretByName(OFFSITE_SECRET);
  const isSame = old && cipher.hasValue(old, value);
  if (isSame?.ok && isSame.value) return done;
  const id = old?.id ?? secretId(backend.newId());
  const data = cipher.seal(id, value);
  if (!data.ok) return errorReply(503, "no-store-key", `${CANNOT}: ${data.error}`);
  const secret = { secretId: id, spec: { name: OFFSITE_SECRET, labels: {}, data: data.value } };
  const written = await proposeWrite(backend, request, {
    command: old
      ? { kind: "update-secret", ...secret, version: old.version, isOther: true }
      : { kind: "create-secret", ...secret },
    operation: "the change of the backups' destination",
  });
  return written.ok ? done : written.error;
}

export const OFFSITE_HANDLERS = {
  "offsite-inspect": inspect,
  "offsite-configure": configure,
} as const;

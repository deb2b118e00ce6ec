/** The routes about volume sets. Each names a volume, and with `node` the ID of its node. */
import { createHash } from "node:crypto";
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import { type NodeId, nodeId, requestId } from "@skein/common/ids";
import { getSetRepository, OFFSITE_SECRET } from "@skein/common/model/offsite";
import { validateVolumeName } from "@skein/common/model/volume-name";
import type { RestoreSource, VolumeSet } from "@skein/common/model/volume-set";
import type { Result } from "@skein/common/result";
import { ApiException, orThrow, type Reply, typedJson } from "@skein/common/system/http/reply";
import { listExclusiveRepositories } from "../../../backups/deleted-sets.ts";
import * as plans from "../../../leader/volumes/sets/requests.ts";
import type { SetContext } from "../../../leader/volumes/sets/rows.ts";
import { readOffsitePlan } from "../../../store/backups/offsite-plan.ts";
import type { ClusterView } from "../../../store/view.ts";
import { resolveNode } from "../../resolve.ts";
import type { ApiBackend } from "../../shell/backend.ts";
import type { ApiHandler } from "../../shell/handler.ts";
import { requestFailureReply } from "../../shell/reply.ts";
import { type ApiRequest, getParameter } from "../../shell/request.ts";
import { skeinHandler } from "../../shell/routes/skein.ts";
import { describeVolumeSet } from "../set-status/listing.ts";

/** A request is planned again if its set changed before the command was applied. */
const PLAN_ATTEMPTS_MAX = 8;

type Refusal = plans.SetRefusal;
type Planner = (
  context: SetContext,
  selector: plans.SetSelector,
  query: SetQuery,
) => Result<plans.SetPlan, Refusal>;

/** Reads parameters. An invalid one ends the request. */
class SetQuery {
  readonly #view: ClusterView;
  readonly #request: ApiRequest;
  readonly #cannot: string;

  constructor(view: ClusterView, request: ApiRequest, verb: string) {
    this.#view = view;
    this.#request = request;
    this.#cannot = `Cannot ${verb} volume ${request.subject}`;
  }

  get selector(): plans.SetSelector {
    const node = this.text("node");
    return { name: this.#request.subject, ...(node && { nodeId: nodeId(node) }) };
  }

  get target(): { readonly to?: NodeId } {
    const to = this.text("to");
    return to === undefined ? {} : { to: orThrow(resolveNode(this.#view, to)).id };
  }

  text(name: string): string | undefined {
    return getParameter(this.#request, name);
  }

  required(name: string): string {
    return this.text(name) || this.refuse(400, `the parameter ${name} is required`);
  }

  flag(name: string): boolean {
    const value = this.text(name) ?? "false";
    if (value === "true" || value === "false") return value === "true";
    return this.refuse(400, `${name} must be true or false`);
  }

  unwrap<T>(result: Result<T, Refusal>): T {
    return result.ok ? result.value : this.refuse(result.error.status, result.error.message);
  }

  refuse(status: Refusal["status"], reason: string): never {
    const code = { 400: "bad-request", 404: "volume-not-found", 409: "volume-refused" }[status];
    throw new ApiException(status, code, `${this.#cannot}: ${reason}`);
  }
}

export function describeSet(backend: ApiBackend, set: VolumeSet): ListedSet {
  const jobs = backend.listJobProgress?.(set.id) ?? [];
  const progress = jobs.map(({ job, progress: done }) => ({ job: job.kind, ...done }));
  return describeVolumeSet(backend.view, set, { wall: backend.wall(), progress });
}

const listHandler = skeinHandler("list volume sets", [], (backend) =>
  typedJson<"GET /skein/v1/volume-sets">({
    now: backend.wall(),
    isSupported: true,
    hasOffsiteBackups: readOffsitePlan(backend.view) !== undefined,
    sets: backend.view.volumeSets.list().map((set) => describeSet(backend, set)),
  }),
);

function listRepositories(view: ClusterView, set: VolumeSet): readonly string[] {
  const all = [
    getSetRepository(view.cluster?.id ?? "", set.id),
    set.offsite?.repository,
    set.earlierRepositories,
  ];
  return [...new Set(all.flatMap((repository) => repository ?? []))];
}

const historyHandler = skeinHandler("show the history", ["node"], async (backend, request) => {
  const query: SetQuery = new SetQuery(backend.view, request, "show the history of");
  const set = query.unwrap(plans.findVolumeSet(backend.view, query.selector));
  const hasDestination = backend.view.secretByName(OFFSITE_SECRET) !== undefined;
  const offsite = hasDestination ? await backend.offsite?.load() : undefined;
  const history = await offsite?.listHistory(listRepositories(backend.view, set));
  if (history?.ok === false) query.refuse(409, history.error);
  const snapshots = (history?.value ?? [])
    .filter(({ volumes }) => volumes.includes(request.subject))
    .toSorted((a, b) => b.takenAt - a.takenAt)
    .map(({ id, repository, takenAt, bytes, volumes }) => {
      return { id, repository, takenAt, bytes, volumes: [...volumes] };
    });
  const body = { now: backend.wall(), set: describeSet(backend, set), snapshots };
  return typedJson<"GET /skein/v1/volumes/{id}/history">(body);
});

/**
 * The store remembers a refusal under its request ID, so each attempt has an ID of its own. They
 * are derived from the request, so that a retry finds the attempt that was accepted.
 */
function setHandler(verb: string, known: readonly string[], plan: Planner): ApiHandler {
  const parameters = ["node", "dry-run", ...known];
  return skeinHandler(`${verb} the volume`, parameters, async (backend, request) => {
    const query = new SetQuery(backend.view, request, verb);
    const operation = `the request to ${verb} volume ${request.subject}`;
    const ids = Array.from({ length: PLAN_ATTEMPTS_MAX }, (_, attempt) => {
      const key = [request.requestId, request.route.name, request.subject, request.query, attempt];
      return requestId(createHash("sha256").update(key.join("/")).digest("hex"));
    });
    for (const id of ids) {
      const accepted = ids.map((other) => backend.findResult(other)).find((result) => result?.ok);
      if (accepted?.ok === true) return acceptedReply(backend, accepted.value.id);
      if (backend.findResult(id) !== undefined) continue;
      const context = { view: backend.view, wall: backend.wall(), newId: () => backend.newId() };
      const { command, setId } = query.unwrap(plan(context, query.selector, query));
      // The row is the only record of the snapshots, so it goes last.
      if (query.flag("snapshots") && !(await maybeEraseSnapshots(backend, query))) {
        return acceptedReply(backend, setId);
      }
      if (query.flag("dry-run")) {
        return acceptedReply(backend, setId, command.sets.find((set) => set.id === setId)?.row);
      }
      const outcome = await backend.propose(command, id);
      if (outcome.ok) return acceptedReply(backend, outcome.value.id);
      if (outcome.error.code === "volume-set-changed") continue;
      return requestFailureReply(outcome.error, request, operation);
    }
    return query.refuse(409, "it kept changing\nTry again.");
  });
}

/** False while they are being deleted. The client repeats its request until the set is gone. */
async function maybeEraseSnapshots(
  { view, offsite }: ApiBackend,
  query: SetQuery,
): Promise<boolean> {
  const set = view.volumeSets.get(query.required("copy"));
  if (set === undefined) query.refuse(400, "--snapshots needs a copy that is off site only");
  if (!offsite || listExclusiveRepositories(view, set).length === 0) {
    query.refuse(409, "its snapshots belong to another volume or cluster too\nOmit --snapshots.");
  }
  if (query.flag("dry-run")) return false;

  const erased = await (await offsite.load()).erase(set);
  if (erased?.ok === false) query.refuse(409, erased.error);
  return erased !== undefined;
}

/** There is no set after the request that discards the last of it. */
function acceptedReply(backend: ApiBackend, setId = "", planned?: VolumeSet): Reply {
  const set = planned ?? backend.view.volumeSets.get(setId);
  const body = { now: backend.wall(), ...(set && { set: describeSet(backend, set) }) };
  return typedJson<"POST /skein/v1/volumes/{id}/move">(body);
}

/** A node gets the key of the repository, so it must be one of this set's. */
function readRestoreSource(view: ClusterView, query: SetQuery): RestoreSource {
  const { selector } = query;
  const set = query.unwrap(plans.findVolumeSet(view, selector));
  const [repository, snapshotId] = [query.required("repository"), query.required("snapshot")];
  if (!listRepositories(view, set).includes(repository) || !/^[0-9a-f]{8,64}$/.test(snapshotId)) {
    query.refuse(400, "repository and snapshot must be from the volume's history");
  }
  const to = query.text("as");
  const names = to === undefined ? (query.text("volumes")?.split(",") ?? set.volumes) : [to];
  const invalid = names.map(validateVolumeName).find(Boolean);
  if (invalid !== undefined) query.refuse(400, invalid);
  const own = names.filter((name) => set.volumes.includes(name));
  const volumes = to ? [{ from: selector.name, to }] : own.map((from) => ({ from, to: from }));
  return { repository, snapshotId, volumes };
}

export const VOLUME_SET_HANDLERS = {
  "volume-set-list": listHandler,
  "volume-history": historyHandler,
  "volume-snapshot": setHandler("take a snapshot of", ["offsite"], (context, selector, query) =>
    (query.flag("offsite") ? plans.planBackup : plans.planSnapshot)(context, selector),
  ),
  "volume-move": setHandler("move", ["to", "replace"], (context, selector, query) =>
    plans.planMove(context, selector, { ...query.target, replaces: query.flag("replace") }),
  ),
  "volume-cancel": setHandler("cancel the operation on", [], plans.planCancel),
  "volume-promote": setHandler("promote", ["node-is-off", "copy"], (context, selector, query) => {
    const copyId = query.text("copy");
    const options = { isOwnerOff: query.flag("node-is-off"), ...(copyId && { copyId }) };
    return plans.planPromote(context, selector, options);
  }),
  "volume-restore": setHandler(
    "restore",
    ["repository", "snapshot", "volumes", "as", "to", "node-is-off"],
    (context, selector, query) => {
      const source = readRestoreSource(context.view, query);
      const isOwnerOff = query.flag("node-is-off");
      return plans.planRestore(context, selector, { source, isOwnerOff, ...query.target });
    },
  ),
  "volume-discard": setHandler(
    "discard a copy of",
    ["copy", "snapshots"],
    (context, selector, query) => plans.planDiscard(context, selector, query.required("copy")),
  ),
} as const;

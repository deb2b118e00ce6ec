/** /skein/v1: routes that Docker does not have. An unknown parameter is rejected by name. */

import { createHash } from "node:crypto";
import { requestId, serviceId } from "@skein/common/ids";
import { getReplicas } from "@skein/common/model/service-mode";
import {
  errorReply,
  json,
  jsonList,
  orThrow,
  type Reply,
  typedJson,
} from "@skein/common/system/http/reply";
import { withVolumePolicy } from "../../../store/volumes/policy.ts";
import { getPackageTarball } from "../../../trust/served-package.ts";
import { withDefaultOrder } from "../../engine/default-order.ts";
import { nodeToEngine } from "../../engine/node.ts";
import { serviceToEngine } from "../../engine/service.ts";
import { validatePathLabel } from "../../engine/service-path.ts";
import { readServiceSpec } from "../../engine/service-spec.ts";
import { taskToEngine } from "../../engine/task.ts";
import { explainObject } from "../../explain/explain.ts";
import { lacksImage } from "../../history/gone-sources.ts";
import { reconstructStateAt } from "../../history/past-state.ts";
import { listServiceVersions } from "../../history/service-history.ts";
import { buildTimeline } from "../../history/timeline.ts";
import { planServiceChange } from "../../plan.ts";
import { validatePortLimit } from "../../port-limit.ts";
import { planRebalance } from "../../rebalance.ts";
import { resolveService } from "../../resolve.ts";
import { listServiceRisks } from "../../service-risks.ts";
import { createNameResolvers } from "../../services.ts";
import { buildNodeMessages } from "../../status/node-message.ts";
import type { ApiBackend } from "../backend.ts";
import { type ApiHandler, linearizable, proposeWrite } from "../handler.ts";
import { type ApiRequest, getParameter, jsonBody, restoreExactSpec } from "../request.ts";
import { getServiceDefaults } from "./services.ts";

const explainHandler = skeinHandler("explain", [], (backend, request) =>
  json(
    orThrow(
      explainObject(
        { view: backend.view, now: backend.storeNow(), wall: backend.wall() },
        request.subject,
      ),
    ),
  ),
);

const planHandler = skeinHandler("plan", ["service"], (backend, request) => {
  const body = orThrow(jsonBody(request));
  const name = getParameter(request, "service");
  const current = name === undefined ? undefined : resolveService(backend.view, name);
  if (current?.ok === false) return { kind: "error", error: current.error };
  const read = readServiceSpec(restoreExactSpec(request, body, current?.value), {
    verb: "plan",
    defaultName: current?.value.spec.name ?? "planned",
    ...getServiceDefaults(backend.config),
    ...createNameResolvers(backend.view),
  });
  const context = { view: backend.view, now: backend.storeNow() };
  const parsed = orThrow(read);
  const before = current?.value.spec;
  const invalid = validatePathLabel(parsed.spec, "plan", before);
  if (invalid?.ok === false) return { kind: "error", error: invalid.error };
  const spec = withVolumePolicy(withDefaultOrder(parsed.spec, body, before), before);
  const writes = [{ serviceId: current?.value.id ?? serviceId("planned"), ports: spec.ports }];
  orThrow(validatePortLimit(backend.view, { what: `Cannot plan service ${spec.name}`, writes }));
  const taken = current === undefined && backend.view.serviceByName(spec.name) !== undefined;
  if (!taken) {
    const risks = listServiceRisks(backend.view, [{ found: current?.value, spec }]);
    const plan = planServiceChange(context, spec, current?.value);
    return json({ ...plan, ...(risks.length > 0 && { risks }) });
  }
  const text = `it already exists\nUse --service ${spec.name} to plan an update.`;
  return errorReply(409, "service-name-taken", `Cannot plan service ${spec.name}: ${text}`);
});

const historyHandler = skeinHandler("show the history", [], (backend, request) => {
  const service = orThrow(resolveService(backend.view, request.subject));
  return json(listServiceVersions(service, (spec) => lacksImage(backend.view, spec)));
});

/** The newest deleted tasks that are listed: more than a day of a job that runs every minute. */
const DELETED_TASKS_MAX = 2000;

const deletedTasksHandler = skeinHandler("list deleted tasks", [], (backend, request) => {
  const service = orThrow(resolveService(backend.view, request.subject));
  const tasks = (backend.logCopies?.listDeleted() ?? [])
    .filter(({ deleted }) => deleted.serviceId === service.id)
    .map(({ taskId: id, at, deleted: { name, nodeName: node, result } }) => ({
      id,
      name,
      node,
      ...(result ?? { state: "unknown", endedAt: at }),
    }))
    .sort((a, b) => b.endedAt - a.endedAt);
  return typedJson<"GET /skein/v1/services/{id}/deleted-tasks">(tasks.slice(0, DELETED_TASKS_MAX));
});

const pastStateHandler = skeinHandler("show the past", ["time"], (backend, request) => {
  const wall = Number(getParameter(request, "time"));
  if (!Number.isSafeInteger(wall) || wall <= 0) {
    return errorReply(
      400,
      "bad-request",
      "Cannot show the past: time must be milliseconds since 1970",
    );
  }
  // If the clock was set back since this process started, later times than now have passed.
  if (wall > Math.max(backend.wall(), performance.timeOrigin + performance.now())) {
    return errorReply(400, "bad-request", "Cannot show the past: that time is in the future");
  }
  const rows = reconstructStateAt(backend.view, backend.changes(), wall);
  const { nodes, services, tasks } = orThrow(rows);
  const { view } = backend;
  switch (request.subject) {
    case "nodes": {
      const none = new Map<string, never>();
      const known = { leader: undefined, reachable: none, roots: none };
      const messages = buildNodeMessages(nodes);
      return jsonList(nodes, (node) => nodeToEngine(node, { ...known, messages }));
    }
    case "services":
      return jsonList(services, (service) => {
        const wanted = tasks.filter(
          ({ serviceId, desired }) => serviceId === service.id && desired === "running",
        );
        const running = wanted.filter(({ status }) => status.state === "running").length;
        const desired = getReplicas(service.spec.mode) ?? wanted.length;
        const counts = { running, desired, completed: 0 };
        return serviceToEngine(service, { listed: true, insertDefaults: false, counts, view });
      });
    case "tasks": {
      const then = {
        cluster: view.cluster,
        networks: view.networks,
        services: view.services,
        nodes: new Map(nodes.map((node) => [node.id, node])),
      };
      return jsonList(tasks, (task) => taskToEngine(task, then));
    }
    default:
      return errorReply(
        404,
        "not-found",
        "Cannot show the past: the list must be nodes, services or tasks",
      );
  }
});

const timelineHandler = skeinHandler(
  "show the timeline",
  ["object", "limit"],
  (backend, request) => {
    const limit = Number(getParameter(request, "limit") ?? TIMELINE_DEFAULT);
    if (!Number.isInteger(limit) || limit < 1) {
      return errorReply(400, "bad-request", "Cannot show the timeline: limit must be 1 or more");
    }
    const object = getParameter(request, "object");
    return json(buildTimeline(backend.view, backend.changes(), { object, limit }));
  },
);

/** Enough entries for a screen or two. */
const TIMELINE_DEFAULT = 100;

export const SKEIN_HANDLERS = {
  "skein-timeline": timelineHandler,
  "skein-explain": explainHandler,
  "skein-plan": planHandler,
  "skein-history": historyHandler,
  "deleted-tasks": deletedTasksHandler,
  "skein-at": pastStateHandler,
} as const;

/** A linearizable handler that rejects unknown parameters. `verb` follows "Cannot" in the error. */
export function skeinHandler(
  verb: string,
  known: readonly string[],
  handler: (backend: ApiBackend, request: ApiRequest) => Reply | Promise<Reply>,
): ApiHandler {
  return linearizable(
    (backend, request) => rejectUnknownParameter(request, verb, known) ?? handler(backend, request),
  );
}

export function rejectUnknownParameter(
  { query }: ApiRequest,
  verb: string,
  known: readonly string[],
): Reply | undefined {
  const unknown = [...query.keys()].find((key) => !known.includes(key));
  if (unknown === undefined) return undefined;
  const valid = known.length === 0 ? "it takes none" : `it takes ${known.join(", ")}`;
  return errorReply(400, "bad-request", `Cannot ${verb}: unknown parameter ${unknown}: ${valid}`);
}

/** Task moves per rebalancing. For more, rebalance again when these are done. */
const REBALANCE_MOVES_MAX = 20;

/** POST /skein/v1/rebalance: lists the moves, and applies them if `apply=true`. */
export const rebalanceHandler = skeinHandler(
  "rebalance",
  ["service", "apply", "max"],
  async (backend, request) => {
    const movesMax = Number(getParameter(request, "max") ?? REBALANCE_MOVES_MAX);
    if (!Number.isInteger(movesMax) || movesMax < 1 || movesMax > REBALANCE_MOVES_MAX) {
      const text = `Cannot rebalance: max must be a number from 1 to ${REBALANCE_MOVES_MAX}`;
      return errorReply(400, "bad-request", text);
    }
    const name = getParameter(request, "service");
    const service = name === undefined ? undefined : resolveService(backend.view, name);
    if (service?.ok === false) return { kind: "error", error: service.error };
    const { moves, commands } = planRebalance({
      view: backend.view,
      now: backend.storeNow(),
      newId: () => backend.newId(),
      movesMax,
      ...(service === undefined ? {} : { service: service.value }),
    });
    const isApplied = getParameter(request, "apply") === "true";
    for (const command of isApplied ? commands : []) {
      // A request id covers one command, so derive one per service that is stable across retries.
      const key = `${request.requestId}/${command.serviceId}`;
      const own = {
        ...request,
        requestId: requestId(createHash("sha256").update(key).digest("hex")),
      };
      const written = await proposeWrite(backend, own, { command, operation: "rebalance" });
      if (!written.ok) return written.error;
    }
    return typedJson<"POST /skein/v1/rebalance">({ moves, applied: isApplied });
  },
);

/** `GET /skein/v1/package`: the digest by which a joining machine checks what it downloaded. */
export const packageDigestHandler: ApiHandler = async () => {
  const served = await getPackageTarball();
  return served.ok
    ? typedJson<"GET /skein/v1/package">({ sha256: served.value.sha256 })
    : errorReply(503, "unavailable", served.error);
};

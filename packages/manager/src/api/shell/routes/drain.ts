/** `GET /skein/v1/nodes/{id}/drain`: how far a drain is. It never waits, so clients poll it. */
import { orThrow, typedJson } from "@skein/common/system/http/reply";
import type { DrainContext } from "../../drain/context.ts";
import { buildDrainReport } from "../../drain/report.ts";
import { resolveNode } from "../../resolve.ts";
import { describeSet } from "../../volumes/shell/set-routes.ts";
import type { ApiHandler } from "../handler.ts";
import { skeinHandler } from "./skein.ts";

export const drainHandler: ApiHandler = skeinHandler("show the drain", [], (backend, request) => {
  const context: DrainContext = {
    view: backend.view,
    now: backend.storeNow(),
    members: backend.status().members,
    describeSet: (set) => describeSet(backend, set),
  };
  const node = orThrow(resolveNode(backend.view, request.subject));
  return typedJson<"GET /skein/v1/nodes/{id}/drain">(buildDrainReport(context, node));
});

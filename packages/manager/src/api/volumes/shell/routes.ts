/** /skein/v1/volumes: the table of volumes. The files are served by their nodes. */
import { ApiException, empty, orThrow, typedJson } from "@skein/common/system/http/reply";
import type { Command } from "../../../store/command.ts";
import type { ClusterView } from "../../../store/view.ts";
import { listCopies } from "../../../store/volumes/copies.ts";
import { resolveNode } from "../../resolve.ts";
import { proposeWrite, replayOnRetry } from "../../shell/handler.ts";
import { type ApiRequest, getParameter } from "../../shell/request.ts";
import { skeinHandler } from "../../shell/routes/skein.ts";
import { buildVolumeList } from "../listing.ts";
import { buildMigrationReport } from "../migrations/report.ts";
import { claimHandler } from "./claim.ts";
import { pathCheckHandler } from "./path-check.ts";
import { VOLUME_SET_HANDLERS } from "./set-routes.ts";

const listHandler = skeinHandler("list volumes", ["name"], ({ view }, request) =>
  typedJson<"GET /skein/v1/volumes">(buildVolumeList(view, getParameter(request, "name"))),
);

const migrationsHandler = skeinHandler(
  "list migrations",
  ["volumes", "since", "until"],
  ({ view }, request) => {
    const invalid = (reason: string): ApiException =>
      new ApiException(400, "bad-request", `Cannot list migrations: ${reason}`);
    const volumes = getParameter(request, "volumes")?.split(",");
    if (volumes === undefined) throw invalid("the parameter volumes is required");

    const [since, until] = ["since", "until"].map((name) => {
      const text = getParameter(request, name);
      if (text === undefined) return undefined;
      if (/^\d{1,15}$/.test(text)) return Number(text);
      throw invalid(`${name} must be milliseconds since 1970`);
    });
    const report = buildMigrationReport(view, { volumes, since, until });
    return typedJson<"GET /skein/v1/migrations">(report);
  },
);

const retireHandler = skeinHandler(
  "retire the volume",
  ["node", "to", "version"],
  replayOnRetry(
    () => empty(204),
    async (backend, request) => {
      const command = readRetirement(backend.view, request);
      const operation = `retirement of volume ${request.subject}`;
      const written = await proposeWrite(backend, request, { command, operation });
      return written.ok ? empty(204) : written.error;
    },
  ),
);

/** `node` is an id, because a removed node may share its name with another. */
function readRetirement(view: ClusterView, request: ApiRequest): Command {
  const { subject: name } = request;
  const [node, target, version] = ["node", "to", "version"].map((key) =>
    getParameter(request, key),
  );
  const cannot = `Cannot retire volume ${name}`;
  const invalid = (reason: string) => new ApiException(400, "bad-request", `${cannot}: ${reason}`);
  if (node === undefined) throw invalid("node must be the ID of its node");
  if (version !== undefined && !/^\d{1,15}$/.test(version)) {
    throw invalid("version must be a whole number");
  }
  const copy = listCopies(view, name).find(({ nodeId }) => nodeId === node);
  if (copy === undefined) {
    throw new ApiException(404, "volume-not-found", `volume ${name} not found on node ${node}`);
  }
  const to = target === undefined ? undefined : orThrow(resolveNode(view, target)).id;
  if (to === copy.nodeId) throw invalid("to must be another node");
  return {
    kind: "retire-volume",
    name,
    nodeId: copy.nodeId,
    ...(to !== undefined && { to }),
    ...(version !== undefined && { version: Number(version) }),
  };
}

export const VOLUME_HANDLERS = {
  "volume-copy-list": listHandler,
  "volume-copy-claim": claimHandler,
  "volume-copy-retire": retireHandler,
  "migration-list": migrationsHandler,
  "path-check": pathCheckHandler,
  ...VOLUME_SET_HANDLERS,
} as const;

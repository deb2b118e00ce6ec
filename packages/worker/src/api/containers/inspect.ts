/** The read-only container endpoints: inspect, list and top. */

import { execFile } from "node:child_process";
import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { isStandalone } from "@skein/common/api/container";
import { inspectContainer } from "@skein/common/api/container-inspect";
import { listContainers, toContainerSummary } from "@skein/common/api/container-list";
import { parsePinnedImage } from "@skein/common/image/reference";
import { expandTemplate } from "@skein/common/model/template";
import { ok } from "@skein/common/result";
import { json, orThrow, type Reply } from "@skein/common/system/http/reply";
import { hasQueryFlag, type RouteRequest } from "@skein/common/system/http/router";
import { withTaskImages } from "@skein/common/system/image/task-images";
import { isInsideContainer } from "../../engine/process/stat.ts";
import { HOST_TOOL_TIMEOUT_MS } from "../../limits.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import type { ExecRegistry } from "../exec/registry.ts";
import {
  listLocalContainers,
  listMatchingContainers,
  requireContainer,
  requireRunningContainer,
} from "./lookup.ts";
import { withLayerSizes } from "./size.ts";

/** Output of `ps` that is read: 10,000 processes with long command lines. */
const TOP_OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

export async function serveContainerList(
  deps: ContainerDeps,
  request: RouteRequest,
): Promise<Reply> {
  const context = { now: Date.now(), networkId: "", withSize: hasQueryFlag(request, "size") };
  // Managers request only standalone containers, which the store does not know.
  const standaloneOnly = hasQueryFlag(request, "single");
  // They add the reference when they look for the node of one container.
  const reference = standaloneOnly ? request.query.get("reference") : null;
  const all =
    reference === null ? listLocalContainers(deps) : listMatchingContainers(deps, reference);
  const known = all.filter((row) => !standaloneOnly || isStandalone(row));
  const rows = orThrow(listContainers(known, request.query));
  const sized = context.withSize ? await withLayerSizes(deps, rows) : rows;
  const complete = await withTaskImages(sized, deps.images.readConfig);
  return json(complete.map((row) => toContainerSummary(row, context)));
}

export async function serveContainerInspect(
  deps: ContainerDeps,
  request: RouteRequest,
  execs: ExecRegistry,
): Promise<Reply> {
  const container = requireContainer(deps, request.subject);
  const withSize = hasQueryFlag(request, "size");
  const sized = withSize ? await withLayerSizes(deps, [container]) : [container];
  const [complete = container] = await withTaskImages(sized, deps.images.readConfig);
  const body = inspectContainer(withExpandedTemplates(complete), {
    networkId: "",
    logPath: `${deps.engine.directory(container.taskId)}/stdout`,
    volumePaths: await findVolumePaths(deps, container),
    execIds: execs.listRunning(container.taskId),
    withSize,
  });
  return json(body);
}

async function findVolumePaths(
  { volumes }: ContainerDeps,
  { spec }: LocalContainer,
): Promise<ReadonlyMap<string, string>> {
  const mounts = (spec.process.mounts ?? []).filter(({ kind }) => kind === "volume");
  const found = await Promise.all(mounts.map(({ source }) => volumes.find(source)));
  return new Map(found.flatMap((volume) => (volume ? [[volume.name, volume.path] as const] : [])));
}

/** Only a service's variables and hostname have templates. */
export function withExpandedTemplates(container: LocalContainer): LocalContainer {
  if (isStandalone(container)) return container;
  const { spec, assignment } = container;
  const expand = (text: string): string => {
    const expanded = expandTemplate(text, assignment);
    return expanded.ok ? expanded.value : text;
  };
  const { env, hostname = "" } = spec.process;
  const process = { ...spec.process, env: env.map(expand), hostname: expand(hostname) };
  return { ...container, spec: { ...spec, process } };
}

/** Like Docker, runs `ps` on the host and keeps the container's lines. */
export async function serveContainerTop(
  deps: ContainerDeps,
  request: RouteRequest,
): Promise<Reply> {
  const { taskId, spec } = requireRunningContainer(deps, request.subject);
  const args = (request.query.get("ps_args") ?? "").split(/\s+/).filter((arg) => arg !== "");
  const output = orThrow(await runPs(args.length === 0 ? ["-ef"] : args));
  const members = await deps.engine.members(taskId);
  // A container's runtime and the copiers of its output are outside its process namespace.
  const isContainer = parsePinnedImage(spec.process.image) !== undefined;
  const shown = members.filter(({ pid }) => !isContainer || isInsideContainer(pid));
  return json(orThrow(parsePsOutput(output, new Set(shown.map(({ pid }) => String(pid))))));
}

function runPs(args: readonly string[]): Promise<Checked<string>> {
  const options = { timeout: HOST_TOOL_TIMEOUT_MS, maxBuffer: TOP_OUTPUT_BYTES_MAX };
  return new Promise((resolve) => {
    execFile("ps", args, options, (error, out, err) => {
      if (error === null) return resolve(ok(out));
      const missing = "code" in error && error.code === "ENOENT";
      const reason = missing ? "ps is not installed on this node" : err.trim() || error.message;
      resolve(apiError(500, "ps-failed", `Cannot list processes: ${reason}`));
    });
  });
}

interface ProcessTable {
  readonly Titles: readonly string[];
  readonly Processes: readonly (readonly string[])[];
}

/** Splits columns at spaces. Only the last column may contain spaces. */
export function parsePsOutput(text: string, pids: ReadonlySet<string>): Checked<ProcessTable> {
  const [header = "", ...lines] = text.split("\n");
  const titles = header.trim().split(/\s+/);
  const pidAt = titles.indexOf("PID");
  if (pidAt < 0) return badRequest("Couldn't find PID field in ps output");
  const rows = lines.map((line) => line.trim().split(/\s+/));
  const last = titles.length - 1;
  const processes = rows
    .filter((fields) => pids.has(fields[pidAt] ?? ""))
    .map((fields) => [...fields.slice(0, last), fields.slice(last).join(" ")]);
  return ok({ Titles: titles, Processes: processes });
}

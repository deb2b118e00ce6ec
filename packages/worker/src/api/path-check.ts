/** Tells a manager which of some paths exist on this node. */
import { promises as fs } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  PATH_CHECK_BYTES_MAX,
  PATH_CHECK_TIMEOUT_MS,
  readPathCheck,
} from "@skein/common/api/path-check";
import { tryParseJson } from "@skein/common/json";
import { readBody } from "@skein/common/system/http/http-server";
import { orThrow, type Reply, typedJson } from "@skein/common/system/http/reply";
import type { RouteRequest } from "@skein/common/system/http/router";
import type { ContainerDeps } from "./deps.ts";

/** Checks run one at a time, so that a file system that hangs blocks only one thread. */
let lastCheck: Promise<unknown> = Promise.resolve();

export async function checkPaths({ config }: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const body = await readBody(request.incoming, PATH_CHECK_BYTES_MAX);
  if (!body.ok) return { kind: "error", error: body.error };
  const paths = orThrow(readPathCheck(tryParseJson(body.value.toString("utf8"))));
  const check = lastCheck.then(() => listExisting(paths));
  lastCheck = check;
  const found = await Promise.race([
    check,
    sleep(PATH_CHECK_TIMEOUT_MS, undefined, { ref: false }),
  ]);
  const node = {
    ID: config.nodeId,
    Hostname: config.name,
    Local: config.local === true,
    Found: found ?? [],
  };
  return typedJson<"POST /skein/v1/paths/check">({
    Nodes: [found === undefined ? { ...node, Error: "a file system does not respond" } : node],
  });
}

/** A path that this node may not look at counts as absent, since no task could mount it. */
async function listExisting(paths: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const path of paths) {
    if ((await fs.stat(path).catch(() => undefined)) !== undefined) found.push(path);
  }
  return found;
}

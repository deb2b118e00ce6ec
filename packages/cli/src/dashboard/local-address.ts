/**
 * Gives a local cluster's dashboard its address. A command leaves the address in the state
 * directory, and the server that starts next marks it with its pid. So an address lasts as long as
 * its server, and a later server is on loopback again.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { fail, type Result } from "@skein/common/result";
import { count, type Decoded, decodeWith, text } from "@skein/common/schema";
import * as v from "valibot";
import {
  type DashboardLinks,
  findRunningDashboard,
  startDashboard,
  stopDashboard,
} from "../local/dashboard-process.ts";
import { formatSystemError } from "../local/paths.ts";
import { DASHBOARD_LOOPBACK, type DashboardAddress } from "./address.ts";

const recordSchema = v.object({ listen: text, allowHost: v.array(text), pid: v.optional(count) });
type AddressRecord = Decoded<typeof recordSchema>;
type StartResult = Promise<Result<DashboardLinks, string>>;

/**
 * Starts the dashboard, or restarts one that runs at another address. Options that are not given
 * keep the running server's values. If the new address fails, the old one is served again.
 */
export async function startDashboardAt(stateDir: string, wanted: DashboardAddress): StartResult {
  const current = findDashboardAddress(stateDir);
  if (current === undefined) return start(stateDir, wanted);
  const { port = current.port, listen = current.listen, allowHost = current.allowHost } = wanted;
  const next = { port, listen, allowHost };
  if (isDeepStrictEqual(next, current)) return startDashboard(stateDir);
  await stopDashboard(stateDir);
  const started = await start(stateDir, next);
  if (!started.ok) await start(stateDir, current);
  return started;
}

/** Returns undefined if no dashboard is running. */
export function findDashboardAddress(stateDir: string): DashboardAddress | undefined {
  const running = findRunningDashboard(stateDir);
  if (running === undefined) return undefined;
  const record = readRecord(stateDir);
  const port = Number(new URL(running.url).port || 80);
  return { port, ...withDefaults(record?.pid === running.pid ? record : {}) };
}

/** Called in the server. Its own flags come before what the command left for it. */
export function claimDashboardAddress(stateDir: string, flags: DashboardAddress): DashboardAddress {
  const record = readRecord(stateDir);
  const address = withDefaults({ ...(record?.pid === undefined && record), ...flags });
  writeRecord(stateDir, { ...address, pid: process.pid });
  return { port: flags.port, ...address };
}

async function start(stateDir: string, address: DashboardAddress): StartResult {
  try {
    writeRecord(stateDir, withDefaults(address));
  } catch (error) {
    return fail(formatSystemError(error));
  }
  const started = await startDashboard(stateDir, address.port);
  if (!started.ok) rmSync(recordPath(stateDir), { force: true });
  return started;
}

function withDefaults({ listen = DASHBOARD_LOOPBACK, allowHost = [] }: DashboardAddress) {
  return { listen, allowHost: [...allowHost] };
}

function readRecord(stateDir: string): AddressRecord | undefined {
  try {
    const record = decodeWith(recordSchema, JSON.parse(readFileSync(recordPath(stateDir), "utf8")));
    return record.ok ? record.value : undefined;
  } catch {
    return undefined;
  }
}

function writeRecord(stateDir: string, record: AddressRecord): void {
  writeFileSync(recordPath(stateDir), `${JSON.stringify(record)}\n`, { mode: 0o600 });
}

function recordPath(stateDir: string): string {
  return join(stateDir, "dashboard-address.json");
}

/** Starts the dashboard for `skein up`. Options for its address go to `skein dashboard`. */
import { execFile } from "node:child_process";
import { tryParseJson } from "@skein/common/json";
import { fail, ok, type Result } from "@skein/common/result";
import { type Decoded, decodeWith, strings, text } from "@skein/common/schema";
import * as v from "valibot";
import { startDashboard } from "./dashboard-process.ts";
import { buildSelfArguments } from "./self-command.ts";

export interface DashboardReach {
  readonly listen?: string;
  readonly allowHost?: readonly string[];
}

const urlsSchema = v.object({ url: text, forwardedUrls: v.exactOptional(strings) });
export type DashboardUrls = Decoded<typeof urlsSchema>;

export function ensureDashboard(
  stateDir: string,
  { listen, allowHost = [] }: DashboardReach,
): Promise<Result<DashboardUrls, string>> {
  const options = allowHost.map((host) => `--allow-host=${host}`);
  if (listen !== undefined) options.push(`--listen=${listen}`);
  if (options.length === 0) return startDashboard(stateDir);
  const args = buildSelfArguments(["dashboard", "--json", "--state-dir", stateDir, ...options]);
  return new Promise((resolve) => {
    execFile(process.execPath, args, (error, out, err) => {
      const urls = decodeWith(urlsSchema, tryParseJson(out));
      resolve(urls.ok ? ok(urls.value) : fail((err || out).trim() || String(error)));
    });
  });
}

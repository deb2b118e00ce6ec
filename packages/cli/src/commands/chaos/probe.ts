/** Uses the app as its users would: by requests to its URLs, or by the user's own command. */
import { spawn } from "node:child_process";
import type { ApiService } from "@skein/common/api/objects";
import { formatPortHost } from "@skein/common/model/port-address";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { LOAD_TEST_TIMEOUT_MS } from "../../limits.ts";
import { findFallbackHost } from "../../local/published-host.ts";
import { fetchHttpStatus } from "../local/load-runner.ts";
import { pickErrorLine } from "../service/last-output.ts";
import { CommandError } from "../shared/target.ts";
import type { Sample } from "./outcome.ts";
import type { ChaosCluster } from "./view.ts";

/** 20 requests a second, as `skein load` sends. */
const PAUSE_MS = 50;
/** A check that runs longer has failed, and is killed. */
export const CHECK_TIMEOUT_MS = 30_000;
/** The end of a check's output, in which its error is searched. */
const OUTPUT_LENGTH_MAX = 4096;

/** The URLs, or a shell command. */
export type Probe = readonly URL[] | string;

/** Leaves out ports that do not serve the app over HTTP. A domain may lead to another cluster. */
export async function findAppUrls(
  { api, what, signal }: ChaosCluster,
  services: readonly ApiService[],
): Promise<readonly URL[]> {
  const fallback = await findFallbackHost(api, services);
  if (fallback) throw new CommandError(`Cannot ${what}: ${fallback.notice}`);

  const urls: URL[] = [];
  let reason = "it publishes no HTTP port on all nodes";
  for (const {
    Spec: { Labels = {} },
    Endpoint,
  } of services) {
    if (Labels["skein.domain"] ?? Labels["skein.tls"] ?? Labels["skein.http.host"]) continue;
    for (const port of Endpoint.Ports ?? []) {
      if (port.Protocol === "udp" || port.PublishMode === "host") continue;
      const url = new URL(
        `http://${formatPortHost(port.HostIP ?? "127.0.0.1")}:${port.PublishedPort}`,
      );
      url.pathname = Labels["skein.http.path"]?.replaceAll("\\,", ",") ?? "/";
      const status = await fetchHttpStatus({ url, timeoutMs: LOAD_TEST_TIMEOUT_MS, signal });
      if (status && (status < 400 || status >= 500)) urls.push(url);
      else reason = describeResponse(url, status);
    }
  }

  signal.throwIfAborted();
  if (urls.length > 0) return urls;
  throw new CommandError(
    `Cannot ${what}: ${reason}\nAdd a command that uses the app, such as --check 'curl -fsS URL'.`,
  );
}

/** Probes while `observe` runs. Requests overlap, but runs of a check do not. */
export async function withProbe<T>(
  probe: Probe,
  observe: (samples: readonly Sample[]) => Promise<T>,
): Promise<T> {
  const samples: Sample[] = [];
  const open = new Set<AbortController>();
  const record = async (attempt: (signal: AbortSignal) => Promise<string | undefined>) => {
    const sample: Sample = { startedAt: performance.now() };
    const controller = new AbortController();
    samples.push(sample);
    open.add(controller);
    sample.error = await attempt(controller.signal);
    sample.endedAt = performance.now();
    open.delete(controller);
  };
  const timer = setInterval(() => {
    if (typeof probe !== "string") for (const url of probe) void record((end) => request(url, end));
    else if (open.size === 0) void record((end) => runCheck(probe, end));
  }, PAUSE_MS);

  try {
    return await observe(samples);
  } finally {
    clearInterval(timer);
    for (const controller of open) controller.abort();
  }
}

/** A connection breaks if it entered through the node that dies, so it gets one more attempt. */
async function request(url: URL, signal: AbortSignal): Promise<string | undefined> {
  const options = { url, signal, timeoutMs: LOAD_TEST_TIMEOUT_MS };
  const status = (await fetchHttpStatus(options)) ?? (await fetchHttpStatus(options));
  return status && status < 400 ? undefined : describeResponse(url, status);
}

function describeResponse(url: URL, status: number | undefined): string {
  return `${url} returned ${status ? `status ${status}` : "no HTTP response"}`;
}

function runCheck(command: string, signal: AbortSignal): Promise<string | undefined> {
  const child = spawn(command, { shell: true, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  const streams = [child.stdout, child.stderr];
  let output = "";
  for (const stream of streams) {
    stream.on("data", (chunk) => {
      output = `${output}${chunk}`.slice(-OUTPUT_LENGTH_MAX);
    });
  }

  return new Promise((resolve) => {
    const finish = (error: string | undefined): void => {
      clearTimeout(timer);
      resolve(error && `the check ${error}`);
    };
    const kill = (): void => {
      if (child.pid) killProcessGroup(child.pid, "SIGKILL");
      for (const stream of streams) stream.destroy();
      finish(`did not end within ${CHECK_TIMEOUT_MS / 1000} s`);
    };
    const timer = setTimeout(kill, CHECK_TIMEOUT_MS);
    signal.addEventListener("abort", kill);
    child.on("error", ({ message }) => finish(`did not start: ${message}`));
    child.on("close", (code, name) => {
      const line = pickErrorLine(output.split("\n"));
      finish(code === 0 ? undefined : `exited with ${code ?? name}${line && `: ${line}`}`);
    });
  });
}

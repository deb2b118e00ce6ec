/** Uses the app as its users would: by visits to its pages, or by the user's own command. */
import { spawn } from "node:child_process";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { pickErrorLine } from "../service/last-output.ts";
import type { Sample } from "./outcome.ts";
import { findPageError, type Page } from "./page.ts";
import { createVisitor, visit } from "./visit.ts";

/** 20 requests a second, as `skein load` sends. */
const PAUSE_MS = 50;
/** A check that runs longer has failed, and is killed. */
export const CHECK_TIMEOUT_MS = 30_000;
/** The end of a check's output, in which its error is searched. */
const OUTPUT_LENGTH_MAX = 4096;

/** The pages, or a shell command. */
export type Probe = readonly Page[] | string;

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
    if (typeof probe !== "string")
      for (const page of probe) void record((end) => request(page, end));
    else if (open.size === 0) void record((end) => runCheck(probe, end));
  }, PAUSE_MS);

  try {
    return await observe(samples);
  } finally {
    clearInterval(timer);
    for (const controller of open) controller.abort();
  }
}

async function request(page: Page, signal: AbortSignal): Promise<string | undefined> {
  const last = await visit(page.url, createVisitor(signal));
  return last.ok ? findPageError(page, last.value) : last.error;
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

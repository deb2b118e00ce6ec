/** Runs the program of a probe. */
import { execFile, spawnSync } from "node:child_process";

/** A probe takes milliseconds. One that takes this long has shown nothing. */
const PROBE_TIMEOUT_MS = 30_000;

export interface ProbeResult {
  /** Undefined if the program did not start or did not end by itself. */
  readonly status: number | undefined;
  readonly output: string;
  /** The first line of its error output, or else why there is none. */
  readonly error: string;
}

function buildOptions(timeout: number) {
  // An ordinary user's PATH often lacks the folders of `ip` and `nft`.
  const PATH = `${process.env["PATH"] ?? ""}:/usr/bin:/usr/sbin:/bin:/sbin`;
  const env = { ...process.env, PATH, LC_ALL: "C" };
  return { cwd: "/", env, encoding: "utf8", timeout, killSignal: "SIGKILL" } as const;
}

function firstLine(text: string | null): string {
  return text?.trim().split("\n")[0]?.replace(/\.$/, "") ?? "";
}

export function runProbeSync(program: string, args: readonly string[]): ProbeResult {
  const ended = spawnSync(program, args, buildOptions(PROBE_TIMEOUT_MS));
  const { status, signal, stdout, stderr, error } = ended;
  const silent = error?.message ?? `${program} ended with ${signal ?? status}`;
  return { status: status ?? undefined, output: stdout ?? "", error: firstLine(stderr) || silent };
}

export function runProbe(
  program: string,
  args: readonly string[],
  timeoutMs = PROBE_TIMEOUT_MS,
): Promise<ProbeResult & { readonly timedOut: boolean }> {
  return new Promise((resolve) => {
    execFile(program, args, buildOptions(timeoutMs), (failure, output, stderr) => {
      const code = failure === null ? 0 : failure.code;
      const status = typeof code === "number" ? code : undefined;
      const error = firstLine(stderr) || `${program} ended with ${code ?? failure?.signal}`;
      resolve({ status, output, error, timedOut: failure?.killed === true });
    });
  });
}

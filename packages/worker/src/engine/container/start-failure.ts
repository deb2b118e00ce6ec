/**
 * The reason why a container did not start, in Docker's words. Docker's clients search that text to
 * choose between the exit codes 125, 126 and 127.
 */
import { OOM_KILLED_SUFFIX } from "@skein/common/model/task";

export interface StartFailure {
  /** What `crun` printed, or else the steps before it. */
  readonly messages: string;
  readonly program: string;
  readonly isProgramInImage: boolean;
  readonly exitCode: number;
  readonly outOfMemory?: true;
}

/** The wording differs between versions of `crun`. */
const MISSING = /^executable file .*not found/m;
const DENIED = /^(open executable|the path .* (is not executable|is not a regular file))/m;
/** With a terminal, `crun` often kills its child before that has sent its error. */
const LOST = /^read FD: connection closed/m;

export function describeStartFailure(failure: StartFailure): string {
  const { messages, program, exitCode, outOfMemory } = failure;
  if (outOfMemory) return `the container's runtime was ${OOM_KILLED_SUFFIX}`;
  if (MISSING.test(messages)) return describeProgramError(program, "missing");
  if (LOST.test(messages)) {
    if (!failure.isProgramInImage) return describeProgramError(program, "missing");
    return "the container's runtime gave no reason; run it without a terminal to see one";
  }
  if (DENIED.test(messages)) return describeProgramError(program, "denied");
  const lines = messages.split("\n").map((line) => line.replaceAll(/\p{Cc}/gu, "").trim());
  // Go, unlike C, begins the text of a system error with a small letter. A setting keeps its case.
  const reason = lines
    .filter((line) => line !== "")
    .map((line) => line.replace(/: [A-Z][a-z][^:=]*$/, (text) => text.toLowerCase()))
    .join("; ");
  return reason === "" ? `the container's runtime exited with status ${exitCode}` : reason;
}

export function describeProgramError(program: string, cause: "missing" | "denied"): string {
  const prefix = `exec: ${JSON.stringify(program)}`;
  if (cause === "denied") return `${prefix}: permission denied`;
  return program.includes("/")
    ? `${prefix}: stat ${program}: no such file or directory`
    : `${prefix}: executable file not found in $PATH`;
}

/** The exit code that Docker gives a container that did not start for this reason. */
export function getStartFailureExitCode(reason: string): 126 | 127 | 128 {
  if (/executable file not found|no such file or directory/.test(reason)) return 127;
  return /permission denied|is a directory/.test(reason) ? 126 : 128;
}

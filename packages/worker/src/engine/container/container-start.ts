/**
 * Tells a container that started from one that could not. Exit codes cannot: the script that mounts
 * the root, `crun` and the program may each exit with 1, 126 or 127. Only files decide, so the next
 * agent comes to the same result.
 */
import { closeSync, existsSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { hideMisplacedWords } from "@skein/common/model/command-words";
import { CONTAINER_DIRECTORY, type ProcessRecord } from "../task-files.ts";
import { CRUN_LOG_FILE, PROGRAM_PID_FILE } from "./container.ts";
import { listProgramPaths } from "./container-command.ts";
import { readContainerProcess } from "./container-exec.ts";
import { ContainerFiles } from "./container-files.ts";
import {
  describeStartFailure,
  getStartFailureExitCode,
  type StartFailure,
} from "./start-failure.ts";

/** Bytes read of the messages of a failed start: a few lines. */
const START_ERROR_BYTES_MAX = 2048;

/** `directory` is the task's directory. True for a task without a container. */
export function hasContainerStarted(directory: string, { outputBytes }: ProcessRecord): boolean {
  if (outputBytes === undefined) return true;
  const path = join(directory, CONTAINER_DIRECTORY, PROGRAM_PID_FILE);
  return existsSync(path) && statSync(path).size > 0;
}

/** A container that starts again appends to the output of its earlier runs. */
export function measureErrorOutput(directory: string, terminal: true | undefined): number {
  return statSync(getErrorOutputPath(directory, terminal), { throwIfNoEntry: false })?.size ?? 0;
}

/** Why the container did not start. Call it when all of the task's processes have ended. */
export function readStartError(
  directory: string,
  { terminal, outputBytes = 0 }: ProcessRecord,
  end: { readonly exitCode: number; readonly outOfMemory?: true },
): { readonly error: string; readonly exitCode: number } {
  const container = join(directory, CONTAINER_DIRECTORY);
  // The steps before `crun` report to the task's output.
  const messages =
    readMessages(join(container, CRUN_LOG_FILE), 0) ||
    readMessages(getErrorOutputPath(directory, terminal), outputBytes);
  const failure = { ...end, messages, ...inspectProgram(container) };
  const error = describeStartFailure(failure);
  return {
    error: hideMisplacedWords(error, failure.program),
    exitCode: getStartFailureExitCode(error),
  };
}

export function getErrorOutputPath(directory: string, terminal: true | undefined): string {
  return join(directory, terminal ? "stdout" : "stderr");
}

function readMessages(path: string, from: number): string {
  const buffer = Buffer.alloc(START_ERROR_BYTES_MAX);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    return buffer.toString("utf8", 0, readSync(descriptor, buffer, 0, buffer.length, from));
  } catch {
    return ""; // The start did not get that far.
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Searches each layer by itself, since the container's root is no longer mounted. */
function inspectProgram(container: string): Pick<StartFailure, "program" | "isProgramInImage"> {
  try {
    const { args, cwd, env } = readContainerProcess(container);
    const [program = ""] = args;
    const paths = listProgramPaths({ program, directory: cwd, path: env["PATH"] });
    const layers = readdirSync(join(container, "layers")).map((name) => `layers/${name}`);
    const isProgramInImage = ["upper", ...layers].some((layer) => {
      const files = new ContainerFiles({ source: `${container}/${layer}/.`, readOnly: true }, []);
      return paths.some((path) => mayExist(files, path));
    });
    return { program, isProgramInImage };
  } catch {
    return { program: "", isProgramInImage: true };
  }
}

function mayExist(files: ContainerFiles, path: string): boolean {
  try {
    return files.stat(files.resolve(path)) !== undefined;
  } catch {
    return true;
  }
}

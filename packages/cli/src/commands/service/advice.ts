/** Suggests the next command when a service does not run. */

import type { ApiService, ApiTask } from "@skein/common/api/objects";
import { parsePinnedImage } from "@skein/common/image/reference";
import { splitProgram } from "@skein/common/model/command-words";
import { hasMessageCode, type MessageCode } from "@skein/common/model/message-codes";

/** What is known about a failure besides its text. */
export interface FailureCause {
  /** The task that explains the failure. */
  readonly task?: ApiTask | undefined;
  /** A task has ended or was rejected. Otherwise it runs or waits, to no avail. */
  readonly hasEnded?: boolean;
  /** The cluster has not given up. */
  readonly isRetried?: boolean;
  /** The failure is that of an update, which is now in this state. */
  readonly update?: "paused" | "rollback_paused" | "rolled-back";
}

export interface FailedService {
  readonly name: string;
  readonly spec: ApiService["Spec"];
  readonly failure: string;
  readonly cause?: FailureCause | undefined;
  /** The last lines of the program's output. */
  readonly output: readonly string[];
  /** A command that the cluster proposed. */
  readonly remedy?: string | undefined;
  /** For a local cluster: `skein` with the flags that select it. */
  readonly localCommand?: string | undefined;
}

export function hasTaskErrorCode(task: ApiTask | undefined, code: MessageCode): boolean {
  return hasMessageCode({ code: task?.Status.ErrCode, message: task?.Status.Err }, code);
}

/** The text comes from the program or the system, so it has no code. */
export function isBindConflict({ failure, output }: FailedService): boolean {
  return [failure, ...output].some((line) => BIND_CONFLICT.test(line));
}

/** The system's words, then those of Gunicorn, Django and Spring Boot. */
const BIND_CONFLICT =
  /address (already )?in use|EADDRINUSE|connection in use|port (\d+ )?(is|was) already in use/i;

/** Whether the tasks use their node's network on the loopback plane. */
export function sharesNodeNetwork({ TaskTemplate }: FailedService["spec"]): boolean {
  const { Image = "", Labels } = TaskTemplate?.ContainerSpec ?? {};
  const label = Labels?.["skein.network"];
  return label === "host" || (label !== "own" && parsePinnedImage(Image) === undefined);
}

/** Returns `fix`, followed by the way to undo the change. */
export function suggestRemedy(
  failed: FailedService,
  fix: string = suggestFix(failed).text,
): string {
  const { name, spec, cause: { task, update, isRetried } = {} } = failed;
  const retry = isRetried === true ? "The cluster keeps trying. " : "";
  const remove = `${retry}To remove the service, run: skein service rm ${name}`;
  // `skein run nginx`: Docker's `run` takes an image where Skein's takes a program.
  const { Command = [], Args = [] } = spec.TaskTemplate?.ContainerSpec ?? {};
  const [missing = ""] = [...Command, ...Args];
  const mayBeImage = update === undefined && splitProgram(missing).hidden === "";
  if (mayBeImage && hasTaskErrorCode(task, "missing-program")) {
    return `${remove}\nIf ${missing} is a container image, run: skein service create ${missing}`;
  }
  if (update === "paused") return `${fix}\nTo roll back, run: skein service rollback ${name}`;
  if (update === "rolled-back") return `The previous version runs again. ${fix}`;
  return `${fix}\n${remove}`;
}

interface Fix {
  readonly text: string;
  /** Replaces `text` for a stack's service, whose next deployment would undo a service command. */
  readonly inFile?: string;
}

export function suggestFix(failed: FailedService): Fix {
  const { name, spec, failure, output, remedy, localCommand: skein, cause: { task } = {} } = failed;
  if (remedy !== undefined) return { text: `Run: ${remedy}` };
  const text = `${failure}\n${output.join("\n")}`;
  if (skein !== undefined && /Cannot find module '.*\/preload\/listen\.cjs'/.test(text)) {
    return {
      text:
        "Skein's files have moved since the cluster started. A restart keeps all services.\n" +
        `Run: ${skein} down && ${skein} up --detach`,
    };
  }
  if (isBindConflict(failed) && sharesNodeNetwork(spec)) {
    const cause = "The port is taken. Listen on $HOST";
    return {
      text: `${cause}, or run: skein service update --own-network ${name}`,
      inFile: `${cause}, or add the label skein.network: own.`,
    };
  }
  // A service's own user is a bare number. PostgreSQL, Python and OpenSSH look up its name.
  if (/could not look up effective user ID|uid not found: \d|No user exists for uid/.test(text)) {
    const cause = "The program needs a named user.";
    return {
      text: `${cause} Run: skein service update --user NAME ${name}`,
      inFile: `${cause} Set user.`,
    };
  }
  if (hasTaskErrorCode(task, "limits-unsupported")) {
    const fix =
      "Limits need cgroups. Remove the limits, or run Skein as root or with skein install.";
    return { text: fix, inFile: fix };
  }
  return { text: "Fix the service with skein run --update or skein service update." };
}

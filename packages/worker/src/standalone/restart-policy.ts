/** Docker's restart policies: whether a standalone container restarts, and after which delay. */
import { hasMessageCode } from "@skein/common/model/message-codes";
import type { TaskStatus } from "@skein/common/model/task";

/** The first delay. It doubles with each restart, as in Docker. */
const RESTART_DELAY_MS_MIN = 100;
const RESTART_DELAY_MS_MAX = 60_000;
/** A container that has run this long gets its delay reset. */
const RESTART_DELAY_RESET_MS = 10_000;

/** The fields of a container's record that decide a restart. */
interface RestartState {
  readonly restart?: { readonly policy: string; readonly triesMax: number };
  readonly restarts?: number;
  readonly stopped?: boolean;
  readonly status: Partial<Pick<TaskStatus, "exitCode" | "message" | "errorCode">>;
}

/** True if the container has exited and its restart policy asks for another run. */
export function shouldRestart({ restart, restarts = 0, stopped, status }: RestartState): boolean {
  if (restart === undefined || stopped === true || status.exitCode === undefined) return false;
  if (restart.policy !== "on-failure") return restart.policy !== "no";
  if (isShutDown(status)) return true;
  return status.exitCode !== 0 && (restart.triesMax === 0 || restarts < restart.triesMax);
}

/** The number of restarts, with the next one. A start after a shutdown uses up no attempt. */
export function countNextRestart({ restarts = 0, status }: RestartState): number {
  return isShutDown(status) ? restarts : restarts + 1;
}

export class RestartBackoff {
  #delayMs = RESTART_DELAY_MS_MIN;

  onExit(uptimeMs: number): void {
    if (uptimeMs >= RESTART_DELAY_RESET_MS) this.#delayMs = RESTART_DELAY_MS_MIN;
  }

  nextDelayMs(): number {
    const delayMs = this.#delayMs;
    this.#delayMs = Math.min(2 * delayMs, RESTART_DELAY_MS_MAX);
    return delayMs;
  }
}

function isShutDown({ message, errorCode }: RestartState["status"]): boolean {
  return hasMessageCode({ message, code: errorCode }, "node-shut-down");
}

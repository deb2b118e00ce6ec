/** The fields of a task's status that make up its warning. They change together. */
import type { WarningCode } from "@skein/common/model/message-codes";
import type { TaskStatus } from "@skein/common/model/task";

export type TaskWarning = Pick<TaskStatus, "warning" | "warningCode" | "warningPorts">;

/** A warning lists no more ports than its text names. */
const WARNING_PORTS_MAX = 3;

/** `code` is absent in a recording of 0.2.0. */
export function toWarning(
  warning: string | undefined,
  code: WarningCode | undefined,
  ports?: readonly number[],
): TaskWarning {
  if (warning === undefined) return {};
  return {
    warning,
    ...(code && { warningCode: code }),
    ...(ports && { warningPorts: ports.slice(0, WARNING_PORTS_MAX) }),
  };
}

export function pickWarning({ warning, warningCode, warningPorts }: TaskStatus): TaskWarning {
  if (warning === undefined) return {};
  return { warning, ...(warningCode && { warningCode }), ...(warningPorts && { warningPorts }) };
}

export function withoutWarning(status: TaskStatus): TaskStatus {
  const { warning: _warning, warningCode: _code, warningPorts: _ports, ...rest } = status;
  return rest;
}

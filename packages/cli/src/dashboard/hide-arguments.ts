/** A read-only link sees the program of a service, but not its arguments. */
import type { DashboardServerMessage } from "@skein/dashboard/calls";
import type { DashboardService } from "@skein/dashboard/protocol";

export function hideArguments(message: DashboardServerMessage): DashboardServerMessage {
  if (message.kind === "welcome") {
    const { state } = message;
    return { ...message, state: { ...state, services: hideInRows(state.services) } };
  }
  if (message.kind !== "change" || message.rows?.services === undefined) return message;
  return { ...message, rows: { ...message.rows, services: hideInRows(message.rows.services) } };
}

function hideInRows<Row extends DashboardService | null>(
  rows: Readonly<Record<string, Row>>,
): Readonly<Record<string, Row>> {
  const hide = (row: Row): Row =>
    row?.command === undefined ? row : { ...row, command: row.command.replace(/[\s=].*/s, "") };
  return Object.fromEntries(Object.entries(rows).map(([key, row]) => [key, hide(row)]));
}

/** Renders the screen of `skein top` from the status, a selection and log lines. Pure. */

import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { compareNames } from "../../output/order.ts";
import { formatTable } from "../../output/table.ts";
import { escapeLine, removeColours } from "../../output/terminal.ts";
import { colours } from "../shared/target.ts";
import { describeServiceState, reportsNoMajority } from "./status-text.ts";

export interface TopRow {
  readonly kind: "service" | "node";
  readonly name: string;
  readonly id: string;
  readonly cells: readonly string[];
  readonly isGood: boolean;
  /** The desired number of tasks. */
  readonly desired: number;
}

export interface TopScreenState {
  /** Undefined until a manager has responded. */
  readonly status: ManagerStatusResponse | undefined;
  readonly selected: string;
  readonly logs: readonly string[];
  /** The result of the last key press. */
  readonly message: string;
}

const KEYS = "up/down select   +/- scale   r restart   k kill node   s start node   q quit";
const PROBLEMS_MAX = 3;

/** Services, then nodes. */
export function buildTopRows(status: ManagerStatusResponse | undefined): readonly TopRow[] {
  if (status === undefined) return [];
  const isStale = reportsNoMajority(status);
  const byName = (a: TopRow, b: TopRow): number => compareNames(a.name, b.name);
  const services = status.services.map((service): TopRow => {
    const { id, name, desired, held } = service;
    const ports = service.ports.map((port) => String(port.PublishedPort ?? 0));
    const { text, isGood } = describeServiceState(service, isStale);
    const cells = [
      text,
      ports.join(" "),
      held === undefined ? (service.update?.state ?? "") : "held",
    ];
    return { kind: "service", id, name, cells, isGood, desired };
  });
  const nodes = status.nodes.map((node): TopRow => {
    const role = node.leader ? "leader" : node.role;
    const state = isStale ? `unknown (was ${node.state})` : node.state;
    const cells = [state, role, node.reserved === true ? "reserved" : node.availability];
    return {
      kind: "node",
      id: node.id,
      name: node.name,
      cells,
      isGood: cells[0] === "ready",
      desired: 0,
    };
  });
  return [...services.sort(byName), ...nodes.sort(byName)];
}

/** Returns one line for each row of the terminal, cut to its width. */
export function renderTopScreen(
  { status, selected, logs, message }: TopScreenState,
  size: { readonly columns: number; readonly rows: number },
): readonly string[] {
  const cut = (line: string): string => escapeLine(line).slice(0, size.columns);
  const rows = buildTopRows(status);
  const cells = rows.map((row) => [`${row.id === selected ? ">" : " "} ${row.name}`, ...row.cells]);
  const [heading = "", ...lines] = formatTable(["  NAME", "STATE", "PORTS/ROLE", ""], cells).map(
    cut,
  );
  const shown = lines.map((line, index) => {
    const row = rows[index];
    const painted = row?.isGood === true ? line : colours.yellow(line);
    return row?.id === selected ? colours.bold(painted) : painted;
  });
  const problems = (status?.problems ?? [])
    .slice(0, PROBLEMS_MAX)
    .map((found) => colours.yellow(cut(`! ${found.object}: ${found.problem}`)));
  const leader = status?.leader?.name || "none";
  const title = `Cluster ${status?.cluster.name ?? ""}, leader ${leader}`;
  const height = Math.max(0, size.rows - 4 - problems.length);
  const top = shown.slice(0, Math.max(1, height - Math.min(logs.length, Math.floor(height / 2))));
  const rest = height - top.length;
  const output = rest > 0 ? logs.slice(-rest).map(removeColours).map(cut) : [];
  const gap = Array.from({ length: rest - output.length }, () => "");
  const last = colours.dim(cut(KEYS));
  return [cut(title), heading, ...top, ...problems, ...output, ...gap, cut(message), last];
}

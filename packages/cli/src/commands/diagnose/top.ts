/** `skein top`: services, nodes and logs of the selected service, live, with keys to act. */
import { emitKeypressEvents, type Key } from "node:readline";
import type { ApiService } from "@skein/common/api/objects";
import { isNonManagerStatus } from "@skein/common/api/status-response";
import type { ApiClient } from "../../api/client.ts";
import { LOG_TAIL_TIMEOUT_MS, TOP_REFRESH_MS } from "../../limits.ts";
import { killNode, startNode } from "../../local/nodes.ts";
import { renderLine } from "../../output/terminal.ts";
import { streamLogs } from "../service/log-streams.ts";
import { applyUpdateFlags } from "../service/service.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callRoute, connectApi, updateSpec } from "../shared/requests.ts";
import { CommandError, findLocalCluster, type GlobalFlags, orFail } from "../shared/target.ts";
import { buildTopRows, renderTopScreen, type TopRow, type TopScreenState } from "./top-screen.ts";

/** The most log lines per task that `top` fetches: about one screen. */
const TOP_LOG_LINES = 50;
const WHAT = "show the cluster live";
/** Switches to the alternate screen and hides the cursor. LEAVE undoes both. */
const ENTER = "\u001b[?1049h\u001b[?25l";
const LEAVE = "\u001b[?25h\u001b[?1049l";
const HOME = "\u001b[H";
const TO_LINE_END = "\u001b[K";

export function addTopCommand(program: SkeinCommand): void {
  program
    .subcommand("top", "Monitor and control the cluster in the terminal")
    .examples("skein top")
    .run(top);
}

async function top(flags: GlobalFlags): Promise<void> {
  const { stdin, stdout } = process;
  if (!stdin.isTTY || !stdout.isTTY) {
    throw new CommandError(`Cannot ${WHAT}: not a terminal\nRun: skein status`);
  }
  const api = await connectApi(flags, WHAT);
  let screen: TopScreenState = { status: undefined, selected: "", logs: [], message: "" };
  const show = (change: Partial<TopScreenState>): void => {
    screen = { ...screen, ...change };
    const lines = renderTopScreen(screen, { columns: stdout.columns, rows: stdout.rows });
    stdout.write(`${HOME}${lines.map((line) => `${renderLine(line)}${TO_LINE_END}`).join("\r\n")}`);
  };
  let end = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const press = (_text: string | undefined, key: Key): void => {
    if (key.name === "q" || (key.ctrl === true && key.name === "c")) return end();
    const rows = buildTopRows(screen.status);
    const at = rows.findIndex(({ id }) => id === screen.selected);
    const next = rows[at + ({ up: -1, down: 1 }[key.name ?? ""] ?? 0)];
    if (next !== undefined && next.id !== screen.selected) {
      return show({ selected: next.id, logs: [], message: "" });
    }
    const row = rows[at];
    if (row === undefined) return;
    void act(api, flags, { row, key: key.sequence ?? "" }).then((message) => show({ message }));
  };
  emitKeypressEvents(stdin);
  stdin.setRawMode(true).on("keypress", press).resume();
  stdout.write(ENTER);
  try {
    await refresh(api, { screen: () => screen, show, ended });
  } finally {
    stdin.off("keypress", press).setRawMode(false).pause();
    stdout.write(LEAVE);
  }
}

interface RefreshOptions {
  readonly screen: () => TopScreenState;
  readonly show: (change: Partial<TopScreenState>) => void;
  readonly ended: Promise<void>;
}

async function refresh(api: ApiClient, { screen, show, ended }: RefreshOptions): Promise<void> {
  const quit = ended.then(() => true);
  for (;;) {
    const response = await callRoute(api, "GET /skein/v1/status", WHAT);
    const status = isNonManagerStatus(response) ? undefined : response;
    const rows = buildTopRows(status);
    const row = rows.find(({ id }) => id === screen().selected) ?? rows[0];
    const selected = row?.id ?? "";
    show({ status, selected });
    const logs = row?.kind === "service" ? await fetchLogTail(api, row.id) : [];
    if (screen().selected === selected) show({ logs });
    const pause = new Promise<boolean>((resolve) => setTimeout(resolve, TOP_REFRESH_MS, false));
    if (await Promise.race([quit, pause])) return;
  }
}

async function fetchLogTail(api: ApiClient, service: string): Promise<readonly string[]> {
  const lines: string[] = [];
  const query = { follow: "0", timestamps: "0", tail: String(TOP_LOG_LINES) };
  try {
    const options = { query, what: WHAT, timeoutMs: LOG_TAIL_TIMEOUT_MS };
    for await (const { text } of streamLogs(api, service, options)) lines.push(text);
  } catch {
    // The service may have been removed. The next status will show that.
  }
  return lines;
}

interface KeyPress {
  readonly row: TopRow;
  readonly key: string;
}

/** Resolves to a message that says what was done, or why it failed. */
async function act(api: ApiClient, flags: GlobalFlags, { row, key }: KeyPress): Promise<string> {
  const { name } = row;
  try {
    if (row.kind === "node") return await actOnNode(flags, { row, key });
    const steps: Readonly<Record<string, number>> = { "+": 1, "-": -1 };
    const step = steps[key];
    if (step === undefined && key !== "r") return "";
    const update =
      step === undefined ? { force: true } : { replicas: Math.max(0, row.desired + step) };
    const edit = (service: ApiService) => applyUpdateFlags(service, update);
    await updateSpec({ api, kind: "services", name, what: `change service ${name}`, edit });
    return step === undefined ? `restarting ${name}` : `scaling ${name}`;
  } catch (error) {
    if (error instanceof CommandError) return error.message.replaceAll("\n", "; ");
    throw error;
  }
}

async function actOnNode(flags: GlobalFlags, { row, key }: KeyPress): Promise<string> {
  if (key !== "k" && key !== "s") return "";
  const local = findLocalCluster(flags);
  const node = local?.file.nodes.find(({ id }) => id === row.id);
  if (local === undefined || node === undefined)
    return `${row.name} is not a node of a local cluster`;
  const target = { stateDir: local.stateDir, node };
  return key === "k" ? killNode(target) : orFail(await startNode(target), `start ${row.name}`);
}

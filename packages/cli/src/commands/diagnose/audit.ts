/** `skein audit`: who changed what through any node's API, from the nodes' audit trails. */
import { escapeLine } from "../../output/terminal.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseCountFlag } from "../shared/flag-parsers.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import { type GlobalFlags, printJson, printNotice, printTable } from "../shared/target.ts";

type AuditFlags = GlobalFlags & { readonly tail?: number };

const LINES = 50;

export function addAuditCommand(program: SkeinCommand): void {
  program
    .subcommand("audit", "Show the audit log of API changes")
    .option("-n, --tail <lines>", `Number of lines to show (default: ${LINES})`, parseCountFlag)
    .examples("skein audit", "skein audit --tail 500 --json")
    .run(audit);
}

async function audit(flags: AuditFlags): Promise<void> {
  const what = "show the audit log";
  const api = await connectApi(flags, what);
  const tail = flags.tail ?? LINES;
  const query = { tail: String(tail) };
  const { nodes } = await callRoute(api, "GET /skein/v1/audit", what, { query });
  const lines = nodes
    .flatMap(({ name, lines = [] }) => lines.map((line) => ({ node: name, ...line })))
    .toSorted((a, b) => (a.at < b.at ? -1 : 1))
    .slice(-tail);
  if (flags.json === true) return printJson(lines);
  const rows = lines.map((line) => [
    line.at.replace("T", " ").slice(0, 19),
    line.node,
    line.who,
    `${line.action.replaceAll("-", " ")} ${line.name}`.trimEnd(),
    formatResult(line.status),
  ]);
  printTable(["TIME (UTC)", "NODE", "CLIENT", "ACTION", "RESULT"], rows);
  const failed = nodes.filter((node) => node.error !== undefined);
  for (const node of failed) printNotice(escapeLine(`${node.name}: ${node.error}`));
}

function formatResult(status: number): string {
  if (status === 0) return "client disconnected";
  return status < 400 ? "done" : `failed (${status})`;
}

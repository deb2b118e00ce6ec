/** Prints blocks of log lines, each line with its task and node. */
import { once } from "node:events";
import { escapeJsonText } from "@skein/common/json";
import { listLineTexts, type TaskLogBlock, toLogLine } from "../../api/log-blocks.ts";
import { escapeLine, renderLine, renderProgramLine } from "../../output/terminal.ts";
import { colours } from "../shared/target.ts";

/** Lines are written together, up to about this size. */
const WRITE_CHARACTERS = 64 * 1024;

export interface LogPrintOptions {
  readonly json: boolean;
  readonly timestamps: boolean;
  readonly hasPrefix: boolean;
}

export class LogPrinter {
  readonly #options: LogPrintOptions;
  /** "web.1@worker-2" by task id. */
  readonly #labels = new Map<string, string>();
  readonly #takenNames = new Set<string>();
  #width = 0;

  constructor(options: LogPrintOptions) {
    this.#options = options;
  }

  async print(blocks: readonly TaskLogBlock[]): Promise<void> {
    const { json, hasPrefix } = this.#options;
    let to: NodeJS.WriteStream = process.stdout;
    let pending = "";
    const flush = async (): Promise<void> => {
      const bytes = Buffer.from(pending, "latin1");
      pending = "";
      // A paused pager must slow the stream down, and not fill this process.
      if (bytes.length > 0 && !to.write(bytes)) await once(to, "drain");
    };
    for (const block of blocks) {
      if (hasPrefix && !this.#labels.has(block.taskId)) this.#addLabel(block);
      const next = block.stream === "stderr" && !json ? process.stderr : process.stdout;
      if (next !== to || pending.length >= WRITE_CHARACTERS) await flush();
      to = next;
      pending += this.#render(block, to.isTTY === true);
    }
    await flush();
  }

  /**
   * Returns one character per byte. A terminal shows a line's colours and obeys nothing else. A
   * pipe gets the program's bytes.
   */
  #render(block: TaskLogBlock, isTerminal: boolean): string {
    const renderTexts = (head: string, render: (text: string) => string): string =>
      toLatin1(joinLines(head, listLineTexts(block, "utf8").map(render)));
    if (this.#options.json) {
      return renderTexts("", (text) => escapeJsonText(JSON.stringify(toLogLine(block, text))));
    }
    const head = `${this.#options.timestamps ? `${block.time} ` : ""}${this.#renderPrefix(block)}`;
    if (block.notice === "report") return renderTexts(head, renderLine);
    if (isTerminal) return renderTexts(head, renderProgramLine);
    // Only a manager's notice about a node can hold a line break.
    if (block.notice !== undefined)
      return renderTexts(head, (text) => text.replaceAll("\n", "\\n"));
    return joinLines(toLatin1(head), listLineTexts(block, "latin1"));
  }

  #renderPrefix({ taskId }: TaskLogBlock): string {
    const label = this.#labels.get(taskId);
    return label === undefined ? "" : renderLine(colours.cyan(`${label.padEnd(this.#width)} | `));
  }

  /** Another task of the same slot and node also gets part of its id: "web.1.4lut@worker-2". */
  #addLabel({ taskId, name, deletedTask }: TaskLogBlock): void {
    const found = name ?? deletedTask;
    const isTaken = found !== undefined && this.#takenNames.has(found);
    if (found !== undefined) this.#takenNames.add(found);
    const unique = isTaken ? found.replace("@", `.${taskId.slice(0, 4)}@`) : found;
    const label = escapeLine(unique ?? taskId.slice(0, 12));
    this.#labels.set(taskId, label);
    this.#width = Math.max(this.#width, label.length);
  }
}

function joinLines(head: string, texts: readonly string[]): string {
  return texts.length === 0 ? "" : `${head}${texts.join(`\n${head}`)}\n`;
}

function toLatin1(text: string): string {
  return Buffer.from(text).toString("latin1");
}

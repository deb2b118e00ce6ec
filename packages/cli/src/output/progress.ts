/** A progress line that updates in place. It prints nothing unless the stream is a terminal. */
import { renderLine } from "./terminal.ts";

export interface ProgressLine {
  update(line: string): void;
  /** Clears the line. */
  done(): void;
}

export function createProgressLine(stream: NodeJS.WriteStream, isEnabled: boolean): ProgressLine {
  if (!isEnabled || stream.isTTY !== true)
    return { update: () => undefined, done: () => undefined };
  let shown = "";
  return {
    update: (given) => {
      const line = renderLine(given);
      const width = Math.max(10, (stream.columns || 80) - 1);
      const text = line.length > width ? `${line.slice(0, width - 1)}…` : line;
      if (text === shown) return;
      shown = text;
      stream.write(`\r\u001b[K${text}`);
    },
    done: () => {
      if (shown !== "") stream.write("\r\u001b[K");
      shown = "";
    },
  };
}

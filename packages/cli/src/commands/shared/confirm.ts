/** Asks the user a question on the terminal. */
import { createInterface } from "node:readline";

/** End of input counts as no. An empty line gives `isDefault`. */
export function confirm(question: string, isDefault: boolean): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise((settle) => {
    terminal.on("SIGINT", () => process.exit(130));
    terminal.on("close", () => settle(false));
    terminal.question(`${question} ${isDefault ? "[Y/n]" : "[y/N]"} `, (reply) => {
      settle(reply.trim() === "" ? isDefault : /^y(es)?$/i.test(reply.trim()));
      terminal.close();
    });
  });
}

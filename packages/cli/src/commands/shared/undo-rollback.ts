/** A second rollback undoes the first. The command says so beforehand, and asks on a terminal. */
import { confirm } from "./confirm.ts";
import { findCallError } from "./requests.ts";
import { CommandError, printNotice } from "./target.ts";

/** `send` adds the query to its request. */
export async function sendRollback<T>(
  what: string,
  send: (query: Readonly<Record<string, string>>) => Promise<T>,
): Promise<T> {
  try {
    return await send({ "no-undo": "1" });
  } catch (error) {
    const refusal = findCallError(error);
    if (refusal?.code !== "undoes-rollback") throw error;
    printNotice(refusal.message);
  }

  const isTerminal = process.stdin.isTTY === true && process.stderr.isTTY === true;
  if (isTerminal && !(await confirm("Undo the rollback?", false))) {
    throw new CommandError(`Cannot ${what}: not confirmed\nTo choose a version, add --to.`);
  }
  return send({});
}

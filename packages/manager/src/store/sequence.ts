/**
 * Runs several commands atomically. Each command sees the writes of the commands before it.
 *
 * Invariants:
 *   E1. The tables are unchanged on return. The caller commits the returned writes, as for any
 *       other command.
 *   E2. There is one write per row, from its state before the first step to its state after the
 *       last step.
 */
import type { UndoRow } from "@skein/common/model/stack";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { type CommandDispatch, dispatchCommand } from "./apply/handlers.ts";
import type { Command, CommandError, CommandOf } from "./command.ts";
import type { AppliedCommand, CommandOutcome } from "./draft.ts";
import { invalidStackStepError } from "./errors.ts";
import type { StoreTables } from "./tables.ts";
import type { TableWrite } from "./write.ts";

/** The commands allowed as steps. Each is also valid on its own. */
const STACK_STEPS: ReadonlySet<Command["kind"]> = new Set([
  "create-service",
  "update-service",
  "hold-service",
  "remove-service",
  "create-network",
  "remove-network",
  "create-config",
  "remove-config",
  "create-secret",
  "remove-secret",
]);

type StackCommand = CommandOf<"write-stack" | "end-release">;

export function applyStackSteps(
  tables: StoreTables,
  run: Omit<CommandDispatch, "view">,
  command: StackCommand,
): CommandOutcome {
  const mayPause = command.kind === "end-release";
  const invalid = command.steps.find(
    ({ kind }) => !STACK_STEPS.has(kind) && !(mayPause && kind === "set-update-status"),
  );
  if (invalid !== undefined) return invalidStackStepError(invalid.kind);
  const cursor = tables.addressCursor;
  const done: TableWrite[] = [];
  const results: AppliedCommand[] = [];
  let rejected: CommandOutcome | undefined;
  let reduced: StackCommand | undefined;
  for (const step of [command, ...command.steps]) {
    const outcome = dispatchCommand({ ...run, view: tables }, step);
    if (!outcome.ok) {
      rejected = outcome;
      reduced = withoutRejectedStep(command, step, outcome.error);
      break;
    }
    results.push(outcome.value);
    for (const write of outcome.value.writes) {
      tables.commit(write);
      done.push(write);
    }
    tables.setAddressCursor(outcome.value.addressCursor);
  }
  const addressCursor = tables.addressCursor;
  for (const write of done.toReversed()) tables.commit(inverse(write));
  tables.setAddressCursor(cursor);
  if (reduced !== undefined) return applyStackSteps(tables, run, reduced);
  if (rejected !== undefined) return rejected;
  return {
    ok: true,
    value: { writes: mergeWrites(done), addressCursor, accepted: mergeResults(command, results) },
  };
}

/** A service whose step is rejected, as when its port was taken, does not stop the others. */
function withoutRejectedStep(
  command: StackCommand,
  step: Command,
  { code, message }: CommandError,
): StackCommand | undefined {
  if (command.kind !== "end-release" || !command.failure?.undo) return undefined;
  const isWrite = step.kind === "create-service" || step.kind === "update-service";
  if (!isWrite || code === "version-conflict") return undefined;

  const reason = message.slice(0, SHORT_TEXT_MAX);
  const undo = command.failure.undo.map((row): UndoRow => {
    if (row.service !== step.spec.name) return row;
    if (command.failure?.wentForward) return { service: row.service, action: "returned" };
    return { ...row, action: "stayed", reason };
  });
  const steps = command.steps.filter((other) => other !== step);
  return { ...command, failure: { ...command.failure, undo }, steps };
}

function mergeResults(
  command: StackCommand,
  results: readonly AppliedCommand[],
): AppliedCommand["accepted"] {
  return {
    id: command.stackId,
    warnings: results.flatMap(({ accepted }) => accepted.warnings),
    skipped: results.flatMap(({ accepted }) => accepted.skipped),
  };
}

function inverse(write: TableWrite): TableWrite {
  // A swap keeps the table and its row type, which a spread over a union loses.
  return { ...write, before: write.after, after: write.before } as TableWrite;
}

/** Merges the writes to each row (E2), in the order in which the rows were first touched. */
function mergeWrites(writes: readonly TableWrite[]): readonly TableWrite[] {
  const rows = new Map<string, TableWrite>();
  for (const write of writes) {
    const key = `${write.table}/${write.id}`;
    const first = rows.get(key);
    // The key includes the table, so both writes have the same row type.
    rows.set(key, first === undefined ? write : ({ ...first, after: write.after } as TableWrite));
  }
  return [...rows.values()].filter(
    ({ before, after }) => before !== undefined || after !== undefined,
  );
}

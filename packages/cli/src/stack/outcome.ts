/** A revision's outcome, as the history and the dashboard show it. */
import type { StackResponse } from "@skein/common/api/skein-responses";

export function formatOutcome({
  Outcome,
  Failure,
  Abandoned,
}: StackResponse["Revisions"][number]): string {
  if (Failure !== undefined) return `failed (${Failure.service})`;
  return Abandoned === true ? "never went live" : (Outcome ?? "-");
}

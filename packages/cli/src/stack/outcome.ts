/** A revision's outcome, as the history and the dashboard show it. */
import type { StackResponse } from "@skein/common/api/skein-responses";

type Revision = StackResponse["Revisions"][number];

export function formatOutcome(revision: Revision): string {
  const gone = revision.ImagesGone ? `, image gone (${revision.ImagesGone.join(", ")})` : "";
  return formatResult(revision) + gone;
}

function formatResult({ Outcome, Failure, Abandoned }: Revision): string {
  if (Failure !== undefined) {
    const subject = Failure.cause === "site" ? "the site" : Failure.service;
    return `failed (${subject})${Failure.wentForward ? ", went forward again" : ""}`;
  }
  if (Abandoned === true) return "never went live";
  return Outcome === "returned" ? "automatic rollback" : (Outcome ?? "-");
}

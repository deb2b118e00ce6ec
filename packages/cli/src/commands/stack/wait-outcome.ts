/** Polls a stack until the cluster has finished with a deployment and its automatic rollback. */
import { setTimeout as sleep } from "node:timers/promises";
import type { StackResponse } from "@skein/common/api/skein-responses";
import { ok, type Result } from "@skein/common/result";
import type { ApiCallError, ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { isUnavailable, UNREACHABLE_MS_MAX } from "../service/wait.ts";
import { WaitReasons } from "../service/wait-reasons.ts";
import { printNotice } from "../shared/target.ts";
import { decidePatience, findRevision, type Patience, type RolloutsEnd } from "./outcome-watch.ts";

/** The command can see a result a little before the leader has recorded it. */
const BRIEF_WAIT_MS_MAX = 5000;
/** A response holds every revision's file, so the pause between polls grows with the wait. */
const POLL_MS_MIN = 20;
const POLL_MS_MAX = 500;
/** A shorter wait needs no explanation. */
const NOTICE_AFTER_MS = 2000;

export interface OutcomeWait {
  readonly api: ApiClient;
  readonly stack: string;
  readonly revision: number;
  readonly quiet: boolean;
  /** From `--timeout`, on the clock of `performance.now()`. */
  readonly deadline: number;
}

export interface PolledStack {
  readonly state: StackResponse;
  /** `full` if the command stopped waiting for a supervision that goes on. */
  readonly patience: Patience;
  /** The deployment was still open when the polling began. */
  readonly wasOpen: boolean;
}

export async function waitForOutcome(
  wait: OutcomeWait,
  end: RolloutsEnd,
): Promise<Result<PolledStack, ApiCallError>> {
  const { api, stack, revision, quiet, deadline } = wait;
  const startedAt = performance.now();
  let last: PolledStack | undefined;
  let readAt = startedAt;
  let shown: string | undefined;
  const reasons = new Map<string, WaitReasons>();

  for (;;) {
    const read = await tryCallRoute(api, "GET /skein/v1/stacks/{id}", { id: stack });
    const now = performance.now();
    if (read.ok) {
      const patience = decidePatience(read.value, revision, end);
      last = { state: read.value, patience, wasOpen: last !== undefined };
      readAt = now;
    } else if (!isUnavailable(read.error)) return read;

    // A lost connection or an election says nothing about the outcome, so the poll is repeated.
    const patience = last?.patience ?? (end.kind === "complete" ? "full" : "brief");
    const limits = {
      none: now,
      brief: startedAt + BRIEF_WAIT_MS_MAX,
      full: readAt + UNREACHABLE_MS_MAX,
    };
    if (now >= Math.min(limits[patience], deadline)) {
      if (read.ok) return ok(last as PolledStack);
      return last && findRevision(last.state, revision)?.Failure ? ok(last) : read;
    }

    const notice = last && describeWait(last, revision, end, now - startedAt);
    if (!quiet && notice !== undefined && notice !== shown) printNotice(notice);
    shown = notice;
    if (last && notice !== undefined) await printSlowStarts(wait, last.state, reasons);
    await sleep(Math.min(Math.max((now - startedAt) / 10, POLL_MS_MIN), POLL_MS_MAX));
  }
}

/** Nothing else watches the services that an automatic rollback takes back. */
async function printSlowStarts(
  { api, revision }: OutcomeWait,
  state: StackResponse,
  reasons: Map<string, WaitReasons>,
): Promise<void> {
  for (const { service: id, action } of findRevision(state, revision)?.Failure?.undo ?? []) {
    if (action !== "returned") continue;
    const read = await tryCallRoute(api, "GET /skein/v1/explain/{name}", { id, once: true });
    const own = reasons.get(id) ?? new WaitReasons(id);
    reasons.set(id, own);
    if (read.ok) own.checkSlowStart(performance.now(), read.value.slowStart).forEach(printNotice);
  }
}

function describeWait(
  { state, patience }: PolledStack,
  revision: number,
  end: RolloutsEnd,
  waitedMs: number,
): string | undefined {
  if (patience !== "full") return undefined;
  const failure = findRevision(state, revision)?.Failure;
  if (failure?.wentForward) return "The site did worse. Waiting for the stack to go forward again";
  if (failure?.undo) return "The deployment failed. Waiting for its automatic rollback";
  if (end.kind === "changed") return `${end.service} was changed by hand. The deployment goes on`;
  if (waitedMs < NOTICE_AFTER_MS) return undefined;
  return end.kind === "complete"
    ? "Waiting for the cluster to check the site"
    : "A service failed. Waiting for the cluster to decide what goes back";
}

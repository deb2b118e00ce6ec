/**
 * Supervises each stack's deployment in three pure steps: observe the stack (observe.ts), judge it
 * (judge.ts), and plan the commands (plan-rollback.ts, plan-forward.ts).
 */
import { unreachable } from "@skein/common/assert";
import { getStepIndex } from "@skein/common/model/stack";
import { storeTime } from "@skein/common/time";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { judgeDeployment, type Verdict } from "./judge.ts";
import { type DeploymentState, observeDeployment } from "./observe.ts";
import { planForward } from "./plan-forward.ts";
import { planRollback } from "./plan-rollback.ts";
import { judgeSuperseded, observeSuperseded, planSupersededRollback } from "./superseded.ts";

export function superviseDeployments(context: ControllerContext): ControllerDecision {
  const commands: Command[] = [];
  const times: number[] = [];
  for (const stack of context.view.stacks.list()) {
    const state = observeDeployment(context, stack);
    if (state === undefined) continue;

    const verdict = judgeDeployment(state);
    if (verdict.kind !== "wait") {
      commands.push(planVerdict(context, state, verdict));
      continue;
    }
    times.push(...verdict.until);

    const superseded = observeSuperseded(state);
    if (!superseded) continue;
    const result = judgeSuperseded(superseded);
    const end = { kind: "end-release", stackId: stack.id, version: stack.version } as const;
    if ("until" in result) times.push(...result.until);
    else commands.push({ ...end, ...planSupersededRollback(context, superseded, result) });
  }

  const again = Math.min(...times.filter((time) => time > context.now));
  return Number.isFinite(again) ? { commands, again: storeTime(again) } : { commands };
}

function planVerdict(
  context: ControllerContext,
  state: DeploymentState,
  verdict: Exclude<Verdict, { kind: "wait" }>,
): Command {
  const { id: stackId, version } = state.stack;
  const end = { kind: "end-release", stackId, version } as const;
  switch (verdict.kind) {
    case "investigate": {
      const observed = { pending: { failure: verdict.failure, at: state.now } };
      return {
        kind: "report-deployment",
        stackId,
        index: getStepIndex(state.deployment),
        observed,
      };
    }
    case "roll-back":
      return { ...end, ...planRollback(context, state, verdict.failure) };
    case "go-forward":
      return { ...end, ...planForward(context, state) };
    case "end": {
      const { failure, site } = verdict;
      return { ...end, ...(failure && { failure }), ...(site && { site }), steps: [] };
    }
    default:
      return unreachable(verdict);
  }
}

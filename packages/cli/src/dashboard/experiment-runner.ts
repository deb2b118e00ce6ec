/** Leads a reader through one experiment, line by line. */

import { setTimeout as sleep } from "node:timers/promises";
import type {
  Experiment,
  ExperimentActionStep,
  ExperimentCheckStep,
  PredictionStep,
} from "@skein/dashboard/experiment";
import { describeActionResult } from "@skein/dashboard/model/actions";
import {
  advanceExperiment,
  checkExperimentRequirements,
  checkLeader,
  completeActionStep,
  type ExperimentRun,
  listStepActions,
  recordPrediction,
  startExperiment,
} from "@skein/dashboard/model/experiment-run";
import { formatDuration } from "@skein/dashboard/model/format";
import type { DashboardState } from "@skein/dashboard/protocol";
import { CommandError, colours } from "../commands/shared/target.ts";
import { renderText } from "../output/terminal.ts";
import { type DashboardContext, handleDashboardCall } from "./handlers.ts";
import { BROADCAST_DELAY_MS } from "./limits.ts";

/** `skein learn` waits this long for a step's condition, which may never come true. */
const EXPERIMENT_CHECK_TIMEOUT_MS = 180_000;

export interface ExperimentRunnerOptions {
  readonly ctx: DashboardContext;
  /** The lines that the user types. Undefined if there are no prompts. */
  readonly input: AsyncIterator<string> | undefined;
  /** `skein` with the flags that chose the cluster. */
  readonly self: string;
  readonly print: (line: string) => void;
}

const NO_CHOICE = -1;

export class ExperimentRunner {
  readonly #options: ExperimentRunnerOptions;

  constructor(options: ExperimentRunnerOptions) {
    this.#options = options;
  }

  async run(experiment: Experiment): Promise<ExperimentRun> {
    const { print } = this.#options;
    const state = await this.#waitUntil("a manager lists the nodes", ({ nodes }) => {
      return Object.values(nodes).some(({ local }) => local !== undefined);
    });
    this.#refuse(checkExperimentRequirements(experiment, state));
    print(colours.bold(experiment.question));
    let run = startExperiment(experiment, state);
    for (const step of experiment.steps) {
      if ("predict" in step) run = recordPrediction(run, await this.#predict(step));
      else if ("act" in step) run = await this.#act(run, step);
      else run = await this.#check(run, step);
    }
    for (const [at, step] of experiment.steps.entries()) {
      if (!("predict" in step)) continue;
      const label = run.results[at] === step.right ? "You were right" : "Correct answer";
      print(`\n${step.predict}\n  ${label}: ${step.choices[step.right]}. ${step.because}`);
    }
    print(`\n${colours.bold(experiment.lesson)}`);
    return run;
  }

  #refuse(unmet: string | undefined): void {
    const reason = unmet?.replace(/^It/, "it").replace("Run: skein", `Run: ${this.#options.self}`);
    if (reason) throw new CommandError(`Cannot run the experiment: ${reason}`);
  }

  async #predict({ predict, choices }: PredictionStep): Promise<number> {
    const { print } = this.#options;
    print(`\n${predict}`);
    for (const [at, choice] of choices.entries()) print(`  ${at + 1}  ${choice}`);
    for (;;) {
      const typed = await this.#prompt(`Your prediction, 1 to ${choices.length}: `);
      if (typed === undefined) return NO_CHOICE;
      const chosen = Number(typed) - 1;
      if (choices[chosen] !== undefined) return chosen;
    }
  }

  async #act(run: ExperimentRun, step: ExperimentActionStep): Promise<ExperimentRun> {
    const { act, text } = step;
    const { print, ctx } = this.#options;
    print(`\n${text}`);
    await this.#prompt("Press Enter to continue. ");
    const before = await this.#waitUntil(`there is something to ${act}`, (state) => {
      // An earlier step may have let a joined manager win an election.
      this.#refuse(checkLeader(step, state));
      return act === "restore" || listStepActions(run, state).length > 0;
    });
    const at = Date.now();
    let finding: string | undefined;
    for (const action of listStepActions(run, before)) {
      print(colours.dim(`  $ ${action.command}`));
      finding = describeActionResult(action, await handleDashboardCall(action.request, ctx));
    }
    if (finding !== undefined) print(`  ${finding}`);
    return completeActionStep(run, before, at, finding);
  }

  async #check(run: ExperimentRun, { until, text }: ExperimentCheckStep): Promise<ExperimentRun> {
    const state = await this.#waitUntil(until, (now) => advanceExperiment(run, now, 0) !== run);
    const next = advanceExperiment(run, state, Date.now());
    this.#options.print(`  ${colours.green(formatDuration(next.results[run.at] ?? 0))}  ${text}`);
    const finding = next.findings[run.at];
    if (finding !== undefined) this.#options.print(`  ${finding}`);
    return next;
  }

  async #prompt(prompt: string): Promise<string | undefined> {
    const { input } = this.#options;
    if (input === undefined) return undefined;
    process.stderr.write(renderText(colours.dim(prompt)));
    const line = await input.next();
    if (line.done !== true) return line.value;
    throw new CommandError("\nCannot continue: end of input\nAdd --yes to run without prompts.");
  }

  async #waitUntil(
    what: string,
    holds: (state: DashboardState) => boolean,
  ): Promise<DashboardState> {
    const deadline = Date.now() + EXPERIMENT_CHECK_TIMEOUT_MS;
    while (Date.now() < deadline) {
      const state = this.#options.ctx.watch.state();
      if (holds(state)) return state;
      await sleep(BROADCAST_DELAY_MS);
    }
    const reason = `timed out after ${EXPERIMENT_CHECK_TIMEOUT_MS / 1000} s waiting for "${what}"`;
    throw new CommandError(`Cannot continue: ${reason}\nRun: skein status`);
  }
}

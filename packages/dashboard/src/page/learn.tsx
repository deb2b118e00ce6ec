/** Experiments beside the cluster: a question, a prediction, an action, and what came of it. */
import { effect, signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { EXPERIMENT_BYTES_MAX, type Experiment, type ExperimentStep } from "../experiment.ts";
import { EXPERIMENTS } from "../experiments/index.ts";
import {
  advanceExperiment,
  checkExperimentRequirements,
  completeActionStep,
  type ExperimentRun,
  listStepActions,
  recordPrediction,
  startExperiment,
} from "../model/experiment-run.ts";
import { formatDuration } from "../model/format.ts";
import { ActionButton } from "./action-button.tsx";
import { callServer, performActions } from "./connection.ts";
import { RouteLink } from "./link.tsx";
import {
  accessLevel,
  experimentRun,
  liveState,
  navigate,
  serverNow,
  showErrorNotice,
} from "./store.ts";

/** The experiment that was opened from a file last. */
const opened = signal<Experiment | undefined>(undefined);

const acting = signal(false);

async function openFile(input: HTMLInputElement): Promise<void> {
  const file = input.files?.[0];
  if (file === undefined) return;
  // One byte more than is allowed lets the server say that it is too long.
  const bytes = new Uint8Array(await file.slice(0, EXPERIMENT_BYTES_MAX + 1).arrayBuffer());
  input.value = "";
  const base64 = btoa(String.fromCharCode(...bytes));
  opened.value = await callServer("experiment", { name: file.name, base64 });
  navigate({ screen: "learn", name: opened.value.name });
}

export function ExperimentList() {
  return (
    <section>
      <h2>Learn by breaking it</h2>
      <ul class="experiments">
        {EXPERIMENTS.map(({ name, question }) => (
          <li key={name}>
            <RouteLink to={{ screen: "learn", name }}>{question}</RouteLink>
          </li>
        ))}
      </ul>
      <label class="own">
        Open your own experiment…
        <input
          class="spoken"
          type="file"
          accept=".yaml,.yml,.json"
          onChange={(event) => void openFile(event.currentTarget).catch(showErrorNotice)}
        />
      </label>
    </section>
  );
}

/** Moves the lesson on whenever the cluster shows what it waits for. */
export function watchExperiment(): void {
  effect(() => {
    if (experimentRun.value === undefined || liveState.value === undefined) return;
    experimentRun.value = advanceExperiment(experimentRun.value, liveState.value, serverNow());
  });
}

export function ExperimentPanel({ name }: { readonly name: string }) {
  const experiment = [...EXPERIMENTS, opened.value].find((candidate) => candidate?.name === name);
  const ready = liveState.value !== undefined;
  useEffect(() => {
    if (experiment !== undefined && ready)
      experimentRun.value = startExperiment(experiment, liveState.value);
    return () => {
      experimentRun.value = undefined;
    };
  }, [experiment, ready]);
  if (experiment === undefined) return <ExperimentList />;
  const current = experimentRun.value;
  return (
    <section class="lesson">
      <RouteLink to={{ screen: "learn", name: "all" }} class="back">
        All experiments
      </RouteLink>
      <h2>{experiment.question}</h2>
      {current?.experiment === experiment && <StepList current={current} />}
    </section>
  );
}

function StepList({ current }: { readonly current: ExperimentRun }) {
  const { experiment, at } = current;
  const list = useRef<HTMLOListElement>(null);
  // In a small window, the next step or the answer may be beyond the panel's edge.
  useEffect(() => {
    if (at > 0) list.current?.querySelector(".due, .because")?.scrollIntoView({ block: "nearest" });
  }, [at]);
  const isNew = at === 0 && !acting.value;
  const unmet =
    isNew && liveState.value ? checkExperimentRequirements(experiment, liveState.value) : undefined;
  if (unmet !== undefined) return <p class="lacks">{unmet}</p>;
  const { steps } = experiment;
  return (
    <>
      <ol ref={list}>
        {steps.slice(0, at + 1).map((step, index) => (
          <li key={index} class={index < at ? "done" : "due"}>
            <StepView step={step} index={index} current={current} />
          </li>
        ))}
      </ol>
      {at === steps.length && <Conclusion experiment={experiment} />}
    </>
  );
}

interface StepProps {
  readonly step: ExperimentStep;
  readonly index: number;
  readonly current: ExperimentRun;
}

function StepView({ step, index, current }: StepProps) {
  const result = current.results[index];
  if ("predict" in step) return <PredictionView step={step} index={index} current={current} />;
  const finding = current.findings[index];
  if ("until" in step) {
    if (result === undefined) return <p class="waiting">Watching the cluster…</p>;
    return (
      <>
        <p>
          {step.text} <b class="took">({formatDuration(result)})</b>
        </p>
        {finding !== undefined && <p class="took">{finding}</p>}
      </>
    );
  }
  return (
    <>
      <p>{step.text}</p>
      {finding !== undefined && <p class="took">{finding}</p>}
      {result === undefined && <ActionView current={current} />}
    </>
  );
}

function ActionView({ current }: { readonly current: ExperimentRun }) {
  const before = liveState.value;
  if (before === undefined || acting.value) return <p class="waiting">Working…</p>;
  if (accessLevel.value === "look") return <p class="lacks">This link is read-only.</p>;
  const actions = listStepActions(current, before);
  const act = async (): Promise<void> => {
    const at = serverNow();
    acting.value = true;
    const done = actions.length === 0 ? { finding: undefined } : await performActions(actions);
    if (done && experimentRun.value === current)
      experimentRun.value = completeActionStep(current, before, at, done.finding);
    acting.value = false;
  };
  if (actions.length === 0) {
    return (
      <button type="button" class="action" onClick={act}>
        Nothing to act on: skip it
      </button>
    );
  }
  return (
    <>
      <ActionButton actions={actions} act={act} />
      <code>{actions.map(({ command }) => command).join("\n")}</code>
    </>
  );
}

function PredictionView({ step, index, current }: StepProps) {
  if (!("predict" in step)) return null;
  const chosen = current.results[index];
  // The right answer is revealed after the last step.
  const isRevealed = current.at === current.experiment.steps.length;
  const getMark = (at: number) => (at === step.right ? "right" : at === chosen ? "wrong" : "");
  return (
    <>
      <p>{step.predict}</p>
      <div class="choices">
        {step.choices.map((choice, at) => (
          <button
            key={choice}
            type="button"
            aria-pressed={chosen === at}
            class={isRevealed ? getMark(at) : ""}
            disabled={chosen !== undefined}
            onClick={() => {
              experimentRun.value = recordPrediction(current, at);
            }}
          >
            {choice}
          </button>
        ))}
      </div>
      {isRevealed && (
        <p class="because">
          {chosen === step.right ? (
            <b class="good">Right.</b>
          ) : (
            <b class="bad">Wrong. The answer is “{step.choices[step.right]}”.</b>
          )}{" "}
          {step.because}
        </p>
      )}
      {!isRevealed && chosen !== undefined && (
        <p class="waiting">The answer follows the last step.</p>
      )}
    </>
  );
}

function Conclusion({ experiment }: { readonly experiment: Experiment }) {
  const next = EXPERIMENTS[EXPERIMENTS.indexOf(experiment) + 1];
  return (
    <>
      <p class="moral">{experiment.lesson}</p>
      {next !== undefined && (
        <RouteLink to={{ screen: "learn", name: next.name }} class="next">
          Next: {next.question}
        </RouteLink>
      )}
    </>
  );
}

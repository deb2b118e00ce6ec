/** Experiments beside the cluster: a question, a prediction, an action, and what came of it. */
import { effect, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { Experiment, LessonStep } from "../experiment.ts";
import { EXPERIMENT_BYTES_MAX } from "../experiment.ts";
import { EXPERIMENTS } from "../experiments/index.ts";
import type { Lesson } from "../model/lesson.ts";
import { acted, begin, choose, deedsOfStep, obstacle, watch } from "../model/lesson.ts";
import { durationText } from "../model/words.ts";
import { ask, perform } from "./connection.ts";
import { DeedButton } from "./deed-button.tsx";
import { Link } from "./link.tsx";
import { go, lesson, live, rights, serverNow, showFailure } from "./store.ts";

/** The experiment that was opened from a file last. */
const opened = signal<Experiment | undefined>(undefined);

const acting = signal(false);

async function openFile(input: HTMLInputElement): Promise<void> {
  // One byte more than is allowed lets the server say that it is too long.
  const text = await input.files?.[0]?.slice(0, EXPERIMENT_BYTES_MAX + 1).text();
  input.value = "";
  if (text === undefined) return;
  opened.value = await ask("experiment", { text });
  go({ screen: "learn", name: opened.value.name });
}

export function Experiments() {
  return (
    <section>
      <h2>Learn by breaking it</h2>
      <ul class="experiments">
        {EXPERIMENTS.map(({ name, question }) => (
          <li key={name}>
            <Link to={{ screen: "learn", name }}>{question}</Link>
          </li>
        ))}
      </ul>
      <label class="own">
        Open your own experiment…
        <input
          class="spoken"
          type="file"
          accept=".yaml,.yml,.json"
          onChange={(event) => void openFile(event.currentTarget).catch(showFailure)}
        />
      </label>
    </section>
  );
}

/** Moves the lesson on whenever the cluster shows what it waits for. */
export function watchLesson(): void {
  effect(() => {
    if (lesson.value === undefined || live.value === undefined) return;
    lesson.value = watch(lesson.value, live.value, serverNow());
  });
}

export function Learn({ name }: { readonly name: string }) {
  const experiment = [...EXPERIMENTS, opened.value].find((one) => one?.name === name);
  const ready = live.value !== undefined;
  useEffect(() => {
    if (experiment !== undefined && ready) lesson.value = begin(experiment, live.value);
    return () => {
      lesson.value = undefined;
    };
  }, [experiment, ready]);
  if (experiment === undefined) return <Experiments />;
  const current = lesson.value;
  return (
    <section class="lesson">
      <Link to={{ screen: "learn", name: "all" }} class="back">
        All experiments
      </Link>
      <h2>{experiment.question}</h2>
      {current?.experiment === experiment && <Course current={current} />}
    </section>
  );
}

function Course({ current }: { readonly current: Lesson }) {
  const { experiment, at } = current;
  const isNew = at === 0 && !acting.value;
  const lacks = isNew && live.value ? obstacle(experiment, live.value) : undefined;
  if (lacks !== undefined) return <p class="lacks">{lacks}</p>;
  const { steps } = experiment;
  return (
    <>
      <ol>
        {steps.slice(0, at + 1).map((step, place) => (
          <li key={place} class={place < at ? "done" : "due"}>
            <OneStep step={step} place={place} current={current} />
          </li>
        ))}
      </ol>
      {at === steps.length && <Lessons experiment={experiment} />}
    </>
  );
}

interface StepProps {
  readonly step: LessonStep;
  readonly place: number;
  readonly current: Lesson;
}

function OneStep({ step, place, current }: StepProps) {
  const result = current.results[place];
  if ("predict" in step) return <Predicting step={step} place={place} current={current} />;
  const finding = current.findings[place];
  if ("until" in step) {
    if (result === undefined) return <p class="waiting">Watching the cluster…</p>;
    return (
      <>
        <p>
          {step.text} <b class="took">({durationText(result)})</b>
        </p>
        {finding !== undefined && <p class="took">{finding}</p>}
      </>
    );
  }
  return (
    <>
      <p>{step.text}</p>
      {finding !== undefined && <p class="took">{finding}</p>}
      {result === undefined && <Acting current={current} />}
    </>
  );
}

function Acting({ current }: { readonly current: Lesson }) {
  const before = live.value;
  if (before === undefined || acting.value) return <p class="waiting">Working…</p>;
  if (rights.value === "look") return <p class="lacks">This link is look-only.</p>;
  const deeds = deedsOfStep(current, before);
  const act = async (): Promise<void> => {
    const at = serverNow();
    acting.value = true;
    const done = deeds.length === 0 ? { finding: undefined } : await perform(deeds);
    if (done && lesson.value === current) lesson.value = acted(current, before, at, done.finding);
    acting.value = false;
  };
  if (deeds.length === 0) {
    return (
      <button type="button" class="deed" onClick={act}>
        Nothing to act on: skip it
      </button>
    );
  }
  return (
    <>
      <DeedButton deeds={deeds} act={act} />
      <code>{deeds.map(({ command }) => command).join("\n")}</code>
    </>
  );
}

function Predicting({ step, place, current }: StepProps) {
  if (!("predict" in step)) return null;
  const chosen = current.results[place];
  // The right answer is revealed after the last step.
  const told = current.at === current.experiment.steps.length;
  return (
    <>
      <p>{step.predict}</p>
      <div class="choices">
        {step.choices.map((choice, at) => (
          <button
            key={choice}
            type="button"
            aria-pressed={chosen === at}
            class={told && at === step.right ? "right" : ""}
            disabled={chosen !== undefined}
            onClick={() => {
              lesson.value = choose(current, at);
            }}
          >
            {choice}
          </button>
        ))}
      </div>
      {told && <p class="because">{step.because}</p>}
    </>
  );
}

function Lessons({ experiment }: { readonly experiment: Experiment }) {
  const next = EXPERIMENTS[EXPERIMENTS.indexOf(experiment) + 1];
  return (
    <>
      <p class="moral">{experiment.lesson}</p>
      {next !== undefined && (
        <Link to={{ screen: "learn", name: next.name }} class="next">
          Next: {next.question}
        </Link>
      )}
    </>
  );
}

/** What only a replay shows: the buttons that go to a step, and what happened up to it. */
import type { PageStep, Stop, StopKind } from "../incident.ts";
import type { Replaying } from "../model/replay.ts";
import { link, route } from "./store.ts";
import { seek } from "./time.ts";

const STOPS_MAX = 10;
const LISTED: Readonly<Record<"raft" | "cluster", readonly StopKind[]>> = {
  raft: ["election", "vote", "fault"],
  cluster: ["election", "verdict", "task", "fault"],
};

export function Steppers({ replay: { incident, step } }: { readonly replay: Replaying }) {
  const { number, around } = step;
  const single = [
    "step",
    number > 1 ? number - 1 : null,
    number < incident.steps ? number + 1 : null,
  ] as const;
  return (
    <div class="steppers">
      {[single, ...around].map(([kind, before, after]) => {
        const name = kind === "task" ? "task change" : kind;
        return (
          <div key={kind}>
            <StepButton to={before} label={`Previous ${name}`} text="‹" />
            {name}
            <StepButton to={after} label={`Next ${name}`} text="›" />
          </div>
        );
      })}
    </div>
  );
}

interface ButtonProps {
  /** Null if there is no such step. */
  readonly to: number | null;
  readonly label: string;
  readonly text: string;
}

function StepButton({ to, label, text }: ButtonProps) {
  return (
    <button
      type="button"
      aria-label={label}
      title={label}
      disabled={to === null || link.value.is !== "live"}
      onClick={() => to !== null && seek(() => ({ step: to }))}
    >
      {text}
    </button>
  );
}

export function ReplaySide({ replay: { incident, step } }: { readonly replay: Replaying }) {
  const { faults, differences, missing } = incident;
  return (
    <>
      <section>
        <h2>
          Step {step.number}: {step.who}
        </h2>
        <p class="told">{step.input}</p>
        <small>
          At the prompt of <code>skein replay</code>, type <code>go {step.number}</code>
        </small>
      </section>
      <Stops title="Faults" stops={faults} now={step.number} />
      <Notes title="This version replays it differently" lines={differences} />
      <Notes title="Missing" lines={[...missing, "An incident holds no traffic and no logs."]} />
      <Stops title="Up to this step" stops={listed(step)} now={step.number} />
    </>
  );
}

/** The newest first. Commits are too many to list, unless the shown step made one. */
function listed({ recent, number }: PageStep): readonly Stop[] {
  const kinds = LISTED[route.value.screen === "raft" ? "raft" : "cluster"];
  const wanted = recent.filter(({ kind, step }) => step === number || kinds.includes(kind));
  return wanted.slice(-STOPS_MAX).toSorted((a, b) => b.step - a.step);
}

interface StopsProps {
  readonly title: string;
  readonly stops: readonly Stop[];
  readonly now: number;
}

function Stops({ title, stops, now }: StopsProps) {
  if (stops.length === 0) return null;
  return (
    <section>
      <h2>{title}</h2>
      <ol class="events stops">
        {stops.map(({ step, kind, text }, place) => (
          <li key={place} class={kind === "fault" ? "loss" : step === now ? "leader" : ""}>
            <StepButton to={step} label={`Go to step ${step}`} text={`${step}`} />
            <span>{text}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}

function Notes({ title, lines }: { readonly title: string; readonly lines: readonly string[] }) {
  if (lines.length === 0) return null;
  return (
    <section class="notes">
      <h2>{title}</h2>
      {lines.map((line, place) => (
        <p key={place}>{line}</p>
      ))}
    </section>
  );
}

/** What only a replay shows: the buttons that go to a step, and what happened up to it. */
import type { DashboardReplayStep, ReplayStepMarker, StepMarkerKind } from "../incident.ts";
import type { ReplayPosition } from "../model/replay.ts";
import { connectionState, currentRoute } from "./store.ts";
import { isPlaying, pauseReplay, playbackSpeed, playReplay, seekReplay } from "./time.ts";

const MARKERS_MAX = 10;
const LISTED: Readonly<Record<"raft" | "cluster", readonly StepMarkerKind[]>> = {
  raft: ["failure", "election", "vote", "fault"],
  cluster: ["failure", "election", "verdict", "task", "fault"],
};

const NAMES: Readonly<Record<string, string>> = {
  task: "task change",
  verdict: "node change",
  fault: "bug",
};
const SPEEDS = [0.01, 0.1, 1, 10] as const;

function PlayControls({ replay }: { readonly replay: ReplayPosition }) {
  return (
    <div class="playback">
      <button
        type="button"
        disabled={connectionState.value.is !== "live"}
        onClick={() => (isPlaying.value ? pauseReplay() : playReplay(replay))}
      >
        {isPlaying.value ? "Pause" : "Play"}
      </button>
      <select
        aria-label="Speed"
        value={playbackSpeed.value}
        onChange={(event) => (playbackSpeed.value = Number(event.currentTarget.value))}
      >
        {SPEEDS.map((speed) => (
          <option key={speed} value={speed}>
            {speed}×
          </option>
        ))}
      </select>
    </div>
  );
}

export function ReplayControls({
  replay: { incident, step },
}: {
  readonly replay: ReplayPosition;
}) {
  const { number, around } = step;
  const adjacent = [
    "step",
    number > 1 ? number - 1 : null,
    number < incident.steps ? number + 1 : null,
  ] as const;
  return (
    <div class="steppers">
      <PlayControls replay={{ incident, step }} />
      {[adjacent, ...around].map(([kind, before, after]) => {
        const name = NAMES[kind] ?? kind;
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
      disabled={to === null || connectionState.value.is !== "live"}
      onClick={() => to !== null && seekReplay(() => ({ step: to }))}
    >
      {text}
    </button>
  );
}

export function ReplaySidebar({ replay: { incident, step } }: { readonly replay: ReplayPosition }) {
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
      <Markers title="Bugs in Skein" markers={faults} now={step.number} />
      <Notes title="This version replays it differently" lines={differences} />
      <Markers title="Up to this step" markers={listed(step)} now={step.number} />
      <Notes title="Missing" lines={[...missing, "An incident holds no traffic and no logs."]} />
    </>
  );
}

/** The newest first. Commits are too many to list, unless the shown step made one. */
function listed({ recent, number }: DashboardReplayStep): readonly ReplayStepMarker[] {
  const kinds = LISTED[currentRoute.value.screen === "raft" ? "raft" : "cluster"];
  const wanted = recent.filter(({ kind, step }) => step === number || kinds.includes(kind));
  return wanted.slice(-MARKERS_MAX).toSorted((a, b) => b.step - a.step);
}

interface MarkersProps {
  readonly title: string;
  readonly markers: readonly ReplayStepMarker[];
  readonly now: number;
}

function Markers({ title, markers, now }: MarkersProps) {
  if (markers.length === 0) return null;
  return (
    <section>
      <h2>{title}</h2>
      <ol class="events stops">
        {markers.map(({ step, kind, text }, index) => (
          <li
            key={index}
            class={kind === "fault" || kind === "failure" ? "loss" : step === now ? "leader" : ""}
          >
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
      {lines.map((line, index) => (
        <p key={index}>{line}</p>
      ))}
    </section>
  );
}

/** Loads past states while the timeline is dragged: one request at a time, the latest wins. */
import { batch } from "@preact/signals";
import type { Seek } from "../incident.ts";
import type { Replaying } from "../model/replay.ts";
import { withoutPrototypes } from "../model/tables.ts";
import { SPAN_MS } from "../model/timeline.ts";
import { ask } from "./connection.ts";
import { past, replay, serverNow, showFailure, tell } from "./store.ts";

const STEP_MS = 2000;
/** In a short incident, an arrow key moves by this part of its time. */
const REPLAY_PART = 1 / 60;

let wanted: number | undefined;
let asking = false;

export function lookBack(time: number): void {
  wanted = Math.round(time);
  if (!asking) void askNext();
}

export function stepInTime(steps: number): void {
  if (replay.value !== undefined) return seek((shown) => timeAfter(shown, steps));
  const now = serverNow();
  const next = (wanted ?? now) + steps * STEP_MS;
  if (next >= now) present();
  else lookBack(Math.max(next, now - SPAN_MS));
}

export function present(): void {
  wanted = undefined;
  past.value = undefined;
}

async function askNext(): Promise<void> {
  asking = true;
  try {
    for (let time = wanted; time !== undefined; time = wanted === time ? undefined : wanted) {
      const answer = await ask("past", { time });
      if (wanted !== undefined) past.value = answer;
    }
  } catch (error) {
    present();
    showFailure(error);
  } finally {
    asking = false;
  }
}

/** Forwards it asks for the first step from that time on, so that it also crosses a gap. */
function timeAfter({ incident, step }: Replaying, steps: number): Seek {
  const ms = Math.max(1, Math.min(STEP_MS, (incident.until - incident.from) * REPLAY_PART));
  const time = Math.max(0, Math.round(step.at + steps * ms));
  return steps > 0 ? { time, after: true } : { time };
}

let move: ((shown: Replaying) => Seek) | undefined;

/** Goes to another step of a replay. `to` gets the step that is shown when its turn comes. */
export function seek(to: (shown: Replaying) => Seek): void {
  move = to;
  if (!asking) void seekNext();
}

async function seekNext(): Promise<void> {
  asking = true;
  try {
    for (let shown = replay.value; shown && move; shown = replay.value) {
      const { incident } = shown;
      const to = move(shown);
      move = undefined;
      const { state, step } = await ask("seek", to);
      batch(() => {
        replay.value = { incident, step };
        tell(withoutPrototypes(state));
      });
    }
  } catch (error) {
    showFailure(error);
  } finally {
    asking = false;
  }
}

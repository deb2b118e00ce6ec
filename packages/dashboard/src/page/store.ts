/** The page's state as signals. A component is redrawn when a signal that it reads changes. */
import { batch, computed, effect, signal } from "@preact/signals";
import type { Headline, LinkState } from "../model/headline.ts";
import { headlineOf } from "../model/headline.ts";
import type { RaftSnapshot } from "../model/history.ts";
import { stateThen, withSnapshot } from "../model/history.ts";
import type { Lesson } from "../model/lesson.ts";
import type { Yarn } from "../model/loom.ts";
import { BEADS_FEW } from "../model/loom.ts";
import type { Replaying } from "../model/replay.ts";
import { replayHeadline } from "../model/replay.ts";
import type { PageRoute } from "../model/route.ts";
import { pathOf, routeOf } from "../model/route.ts";
import { rowsIn } from "../model/tables.ts";
import type { PagePast, PageRights, State } from "../protocol.ts";

/** The present state. Screens read `state`, which also follows the timeline into the past. */
export const live = signal<State | undefined>(undefined);
export const link = signal<LinkState>({ is: "opening" });
export const rights = signal<PageRights>("look");
export const past = signal<PagePast | undefined>(undefined);
/** Set if the server shows an incident. `live` is then the state at the shown step. */
export const replay = signal<Replaying | undefined>(undefined);
export const isReplay = computed(() => replay.value !== undefined);
export const lesson = signal<Lesson | undefined>(undefined);
export const route = signal<PageRoute>(routeOf(location.pathname));
/** The result of the user's last action: the equivalent command, or why it failed. */
export const notice = signal<{ readonly ok: boolean; readonly text: string } | undefined>(
  undefined,
);

/** The server's clock, so that ages are right even if the browser's clock is wrong. */
export const now = signal(Date.now());
let skew = 0;
export function setClock(serverNow: number): void {
  skew = serverNow - Date.now();
}
export function serverNow(): number {
  return Date.now() + skew;
}

let snapshots: readonly RaftSnapshot[] = [];
/** `at`: the server's time of this state. */
export function remember(told: State, at: number): void {
  snapshots = withSnapshot(snapshots, told, at);
}

/** The state that is shown, present or past. */
export const state = computed(() => {
  const then = past.value;
  if (then === undefined) return live.value;
  const told = live.peek();
  return told && stateThen(told, then, snapshots);
});
/** The time that is shown. It changes once a second. */
export const second = computed(() => past.value?.at ?? Math.floor(now.value / 1000) * 1000);

/** Parts of the state. Their readers are not drawn again when another part changes. */
export const rates = computed(() => state.value?.rates);
export const clusterName = computed(() => state.value?.cluster.name);

/** Every change is in here at once. In a large cluster, `live` follows a little later. */
export const newest = signal<State | undefined>(undefined);

/**
 * How often counters and lists are redrawn in a large cluster, where text is the slowest to draw.
 */
const LARGE_TICK_MS = 2000;
let tickedAt = 0;

export function isTickDue(): boolean {
  const isLarge = rowsIn(newest.peek()?.tasks ?? {}).length > BEADS_FEW;
  return !isLarge || performance.now() - tickedAt >= LARGE_TICK_MS;
}

/**
 * Stores a new state. In a large cluster something changes all the time, so only tasks, node
 * changes and elections show at once. Counters and lists wait for the next tick, and are then drawn
 * in the same frame as the tasks.
 */
export function tell(told: State): void {
  const shown = live.peek();
  newest.value = told;
  const isRoutine =
    shown !== undefined &&
    shown.nodes === told.nodes &&
    shown.loss === told.loss &&
    shown.votes === told.votes &&
    shown.cluster.leader === told.cluster.leader;
  if (!isRoutine || isTickDue()) tick();
}

export function tick(): void {
  tickedAt = performance.now();
  batch(() => {
    now.value = serverNow();
    live.value = newest.peek();
  });
}

export const yarn = computed<Yarn | undefined>(() => (past.value ? state.value : tables.value));
/** The last value of `tables`. It is reused while nodes, services and tasks are unchanged. */
let woven: Yarn | undefined;
const tables = computed<Yarn | undefined>(() => {
  if (state.value === undefined) return undefined;
  const { nodes, services } = state.value;
  const { tasks } = newest.value ?? state.value;
  const same = woven?.nodes === nodes && woven.services === services && woven.tasks === tasks;
  if (!same) woven = { nodes, services, tasks };
  return woven;
});

export const headline = computed<Headline>(() => {
  if (replay.value && state.value) return replayHeadline(replay.value, state.value, link.value);
  const view = { link: link.value, now: now.value };
  const told = state.value === undefined ? {} : { state: state.value };
  return headlineOf({
    ...view,
    ...told,
    ...(past.value === undefined ? {} : { past: past.value }),
  });
});

/** Whether the buttons that change the cluster are shown. */
export const mayChange = computed(() => {
  return rights.value === "full" && link.value.is === "live" && past.value === undefined;
});

/** The other screens ask a live cluster for what they show. */
export function canShow({ screen }: PageRoute): boolean {
  return !isReplay.value || screen === "cluster" || screen === "raft";
}

export function go(to: PageRoute): void {
  if (!canShow(to)) return;
  if (pathOf(to) !== location.pathname) history.pushState(null, "", pathOf(to));
  route.value = to;
}

export function showFailure(error: unknown): void {
  notice.value = { ok: false, text: error instanceof Error ? error.message : String(error) };
}

const THEME_KEY = "skein-theme";
const theme = localStorage.getItem(THEME_KEY);
export const isDark = signal(
  theme === null ? matchMedia("(prefers-color-scheme: dark)").matches : theme === "dark",
);
effect(() => {
  document.documentElement.dataset["theme"] = isDark.value ? "dark" : "light";
});

export function switchTheme(): void {
  isDark.value = !isDark.value;
  localStorage.setItem(THEME_KEY, isDark.value ? "dark" : "light");
}

/** The page's keys: a letter for each screen, / to find, arrows for time, Esc to go back. */
import type { PageRoute } from "../model/route.ts";
import { isFinding } from "./finder.tsx";
import { go, isReplay, past } from "./store.ts";
import { present, stepInTime } from "./time.ts";

const SCREENS: Readonly<Record<string, PageRoute>> = {
  c: { screen: "cluster" },
  r: { screen: "raft" },
  g: { screen: "gossip" },
  t: { screen: "traffic" },
  l: { screen: "learn", name: "all" },
};

export function followKeys(): void {
  addEventListener("keydown", (event) => {
    const { key, target, ctrlKey, metaKey, altKey } = event;
    if (target instanceof HTMLInputElement || isFinding.value || altKey) return;
    const action = ctrlKey || metaKey ? (key === "k" ? find : undefined) : actionOf(key);
    if (action === undefined) return;
    // Esc must still close an open menu.
    if (key !== "Escape") event.preventDefault();
    action();
  });
}

function actionOf(key: string): (() => void) | undefined {
  if (key === "/" || key === "?") return find;
  if (key === "Escape") return back;
  if (key === "ArrowLeft") return () => stepInTime(-1);
  if (key === "ArrowRight") return () => stepInTime(1);
  const screen = SCREENS[key];
  return screen && (() => go(screen));
}

function find(): void {
  isFinding.value = !isReplay.value;
}

/** Returns to the present first, then to the cluster screen. */
function back(): void {
  if (document.querySelector(":popover-open") !== null) return;
  if (past.value !== undefined) present();
  else go({ screen: "cluster" });
}

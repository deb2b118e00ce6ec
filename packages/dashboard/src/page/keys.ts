/** The page's keys: a letter for each screen, / to find, arrows for time, Esc to go back. */

import { hasTimeline } from "../model/route.ts";
import { mainScreens } from "./navigation.ts";
import { isSearchOpen } from "./search.tsx";
import { currentRoute, isReplay, navigate, pastState } from "./store.ts";
import { showPresentState, stepInTime } from "./time.ts";

export function handleKeyboardShortcuts(): void {
  addEventListener("keydown", (event) => {
    const { key, target, ctrlKey, metaKey, altKey } = event;
    const isTyping = target instanceof Element && target.closest("input, textarea, select, dialog");
    if (isTyping || isSearchOpen.value || altKey) return;
    const action = ctrlKey || metaKey ? (key === "k" ? find : undefined) : findAction(key);
    if (action === undefined) return;
    // Esc must still close an open menu.
    if (key !== "Escape") event.preventDefault();
    action();
  });
}

function findAction(key: string): (() => void) | undefined {
  if (key === "/" || key === "?") return find;
  if (key === "Escape") return back;
  if (key.startsWith("Arrow") && !hasTimeline(currentRoute.value) && !isReplay.value)
    return undefined;
  if (key === "ArrowLeft") return () => stepInTime(-1);
  if (key === "ArrowRight") return () => stepInTime(1);
  const screen = mainScreens.value.find((known) => known.key === key)?.to;
  return screen && (() => navigate(screen));
}

function find(): void {
  isSearchOpen.value = !isReplay.value;
}

/** Returns to the present first, then to the cluster screen. */
function back(): void {
  if (document.querySelector(":popover-open") !== null) return;
  if (pastState.value !== undefined) showPresentState();
  else navigate({ screen: "cluster" });
}

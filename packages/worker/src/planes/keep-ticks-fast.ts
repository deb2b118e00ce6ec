/**
 * `process.nextTick` builds an object with computed keys. If a full collection finds no such
 * object, as in an idle process, V8 forgets its shape and gives up its inline cache for good. Each
 * call then takes four times as long, and Node.js makes several for one HTTP/2 request.
 */
import { createHook } from "node:async_hooks";

const kept: object[] = [];

/** Keeps one of those objects alive, and returns it. Call this before the first idle period. */
export function keepTicksFast(): object | undefined {
  const hook = createHook({ init: (_id, _type, _trigger, tick) => void kept.push(tick) }).enable();
  process.nextTick(() => undefined);
  hook.disable();
  return kept.at(-1);
}

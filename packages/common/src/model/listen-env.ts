/** Whether Skein sets `HOST` and `PORT` in a container. */
import type { ProcessSpec } from "./service.ts";

/** A use with a default of its own, as in `${PORT:-5432}`, does not rely on Skein's value. */
const MENTION = /(?<!\$\{)\b(?:HOST|PORT)\b|\$\{(?:HOST|PORT)\b(?!:?[-=])/;

/** True if the spec sets or reads one of the variables. */
export function mentionsListenEnv({ command, args, env, health }: ProcessSpec): boolean {
  return [command, args, env, health?.test ?? []].flat().some((text) => MENTION.test(text));
}

/** Whether Skein sets `HOST` and `PORT` in a container. */
import { fail, ok, type Result } from "../result.ts";
import type { ProcessSpec } from "./service.ts";

export const LISTEN_ENV_LABEL = "skein.listen-env";

/** `auto` sets each variable unless the image does. `always` replaces the image's values. */
const MODES = ["auto", "always", "never"] as const;
export type ListenEnvMode = (typeof MODES)[number];

/** A use with a default of its own, as in `${PORT:-5432}`, does not rely on Skein's value. */
const MENTION = /(?<!\$\{)\b(?:HOST|PORT)\b|\$\{(?:HOST|PORT)\b(?!:?[-=])/;

/** True if the spec sets or reads one of the variables. */
export function mentionsListenEnv({ command, args, env, health }: ProcessSpec): boolean {
  return [command, args, env, health?.test ?? []].flat().some((text) => MENTION.test(text));
}

/** Returns undefined if the label is not set. */
export function readListenEnvLabel(
  labels: Readonly<Record<string, string>>,
): Result<ListenEnvMode | undefined, string> {
  const value = labels[LISTEN_ENV_LABEL];
  const mode = MODES.find((known) => known === value);
  if (value === undefined || mode !== undefined) return ok(mode);
  const written = JSON.stringify(value);
  return fail(`invalid label ${LISTEN_ENV_LABEL}=${written}: must be auto, always or never`);
}

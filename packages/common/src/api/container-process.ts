/** Validates the settings of a process, for services and standalone containers alike. */

import { findValueError } from "../model/labels/read.ts";
import { normalizeSignal } from "../model/signals.ts";
import { type EngineUlimit, readUlimit, ULIMITS } from "../model/ulimit.ts";

/** The range of /proc/PID/oom_score_adj. */
const OOM_SCORE_ADJ_MAX = 1000;

/** The fields have the names of a service's `ContainerSpec`. */
interface ProcessSettings {
  readonly Command?: readonly string[] | undefined;
  readonly Args?: readonly string[] | undefined;
  readonly Env?: readonly string[] | undefined;
  readonly Dir?: string | undefined;
  readonly User?: string | undefined;
  readonly Hostname?: string | undefined;
  readonly Labels?: Readonly<Record<string, string>> | undefined;
  readonly StopSignal?: string | undefined;
  readonly Ulimits?: readonly EngineUlimit[] | undefined;
  readonly OomScoreAdj?: number | undefined;
}

/** Returns the reason if no node could start or stop a process with these settings. */
export function validateProcessSettings(settings: ProcessSettings): string | undefined {
  const { Command = [], Args = [], Env = [], Dir = "", User = "", Hostname = "" } = settings;
  const { Labels = {}, StopSignal = "", Ulimits = [], OomScoreAdj = 0 } = settings;
  const invalid = findValueError(Labels, "skein.listen-env");
  if (invalid !== undefined) return invalid;
  if ([...Command, ...Args, ...Env, Dir, User, Hostname].some((text) => text.includes("\0"))) {
    return "command, environment or directory contain a NUL character";
  }
  if (StopSignal !== "" && normalizeSignal(StopSignal) === undefined) {
    return `invalid signal: ${StopSignal}\nGive --stop-signal a name such as SIGTERM or SIGINT.`;
  }
  if (Math.abs(OomScoreAdj) > OOM_SCORE_ADJ_MAX) {
    const range = `-${OOM_SCORE_ADJ_MAX} and ${OOM_SCORE_ADJ_MAX}`;
    return `--oom-score-adj ${OomScoreAdj} is not between ${range}`;
  }
  return Ulimits.map(validateUlimit).find((reason) => reason !== undefined);
}

function validateUlimit(ulimit: EngineUlimit): string | undefined {
  const { name, soft, hard } = readUlimit(ulimit);
  if (!ULIMITS.includes(name)) {
    return `ulimit ${name} cannot be set: must be one of ${ULIMITS.join(", ")}`;
  }
  if (soft >= 0 && soft <= hard) return undefined;
  const { Soft = 0, Hard = 0 } = ulimit;
  return `ulimit ${name}: soft ${Soft} and hard ${Hard} are not a valid range`;
}

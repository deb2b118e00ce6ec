/** Plans a RUN step, with its variables expanded. The whole plan is part of the cache key. */
import { BuildError } from "@skein/common/dockerfile/build-error";
import {
  type DockerfileInstruction,
  getFlagValues,
  parseExecForm,
  splitAssignment,
  withHereDocuments,
} from "@skein/common/dockerfile/instructions";
import {
  type BuildStageState,
  buildVariableScope,
  expandInstructionFlag,
  resolveImagePath,
  wrapInImageShell,
} from "@skein/common/dockerfile/stage-state";
import { expandShellWord } from "@skein/common/dockerfile/words";

const TYPES = ["bind", "cache", "secret", "tmpfs"] as const;

export interface RunStepMount {
  readonly type: (typeof TYPES)[number];
  /** Empty for a secret that is passed only as an environment variable. */
  readonly target: string;
  readonly id: string;
  readonly from: string | undefined;
  readonly source: string;
  readonly variable: string | undefined;
  readonly readOnly: boolean;
  readonly isRequired: boolean;
  /** True for a cache that only one build may use at a time. */
  readonly isLocked: boolean;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export interface RunStepPlan {
  readonly argv: readonly string[];
  /** A here-document that begins with `#!`. `argv` then runs it as a file. */
  readonly script?: string;
  readonly env: Readonly<Record<string, string>>;
  readonly user: string;
  readonly directory: string;
  readonly mounts: readonly RunStepMount[];
  readonly isOffline: boolean;
  readonly usesHostNetwork?: true;
}

export const RUN_STEP_SCRIPT_PATH = "/dev/skein-script";

export function planRunStep(state: BuildStageState, step: DockerfileInstruction): RunStepPlan {
  const scope = buildVariableScope(state, step);
  const network = expandInstructionFlag(step, "network", scope) ?? "default";
  if (!["default", "host", "none"].includes(network)) {
    throw new BuildError(`--network=${network} is not default, host or none`);
  }
  return {
    ...buildCommand(state, step),
    env: Object.fromEntries(scope.variables),
    user: state.image.config.User ?? "",
    directory: resolveImagePath(state, "."),
    mounts: getFlagValues(step, "mount")
      .map((text) => expandShellWord(text, scope))
      .filter((text) => !isOptionalSshMount(text))
      .map((text) => parseMount(state, text)),
    isOffline: network === "none",
    ...(network === "host" && { usesHostNetwork: true }),
  };
}

function buildCommand(
  state: BuildStageState,
  step: DockerfileInstruction,
): Pick<RunStepPlan, "argv" | "script"> {
  const [document] = step.documents;
  if (document?.marker !== step.rest) {
    return { argv: parseExecForm(step.rest) ?? wrapInImageShell(state, withHereDocuments(step)) };
  }
  if (document.text.startsWith("#!"))
    return { argv: [RUN_STEP_SCRIPT_PATH], script: document.text };
  return { argv: wrapInImageShell(state, document.text) };
}

const OPTIONS = "type target source from id env ro rw required sharing uid gid mode size".split(
  " ",
);
const ALIASES = new Map([
  ["dst", "target"],
  ["destination", "target"],
  ["src", "source"],
  ["readonly", "ro"],
  ["readwrite", "rw"],
]);

export function parseMountOptions(text: string): ReadonlyMap<string, string> {
  const pairs = text.split(",").map(splitAssignment);
  return new Map(pairs.map(([name, value = "true"]) => [ALIASES.get(name) ?? name, value]));
}

/** BuildKit also leaves such a mount out if the client forwards no SSH agent. */
function isOptionalSshMount(text: string): boolean {
  const options = parseMountOptions(text);
  return options.get("type") === "ssh" && options.get("required") !== "true";
}

function parseMount(state: BuildStageState, text: string): RunStepMount {
  const options = parseMountOptions(text);
  const invalid = (reason: string) => new BuildError(`--mount=${text}: ${reason}`);
  const unknown = [...options.keys()].find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) throw invalid(`unknown option "${unknown}"`);
  const type = TYPES.find((known) => known === (options.get("type") ?? "bind"));
  if (type === undefined) throw invalid(`the supported types are ${TYPES.join(", ")}`);
  const number = (name: string, radix: number, fallback: string): number => {
    const digits = options.get(name) ?? fallback;
    if (!(radix === 8 ? /^[0-7]{1,5}$/ : /^\d{1,9}$/).test(digits))
      throw invalid(`invalid ${name}`);
    return Number.parseInt(digits, radix);
  };
  const isOn = (name: string): boolean => options.get(name) === "true";
  const written = options.get("target") ?? (type === "secret" ? "" : ".");
  let target = written ? resolveImagePath(state, written) : "";
  let id = options.get("id") ?? target;
  if (type === "secret") {
    id = options.get("id") ?? options.get("source") ?? target.slice(target.lastIndexOf("/") + 1);
    if (id === "") throw invalid("it needs an id");
    if (!options.has("env")) target ||= `/run/secrets/${id}`;
  } else if (target === "" || target === "/") throw invalid("it needs a target other than /");
  return {
    type,
    target,
    id,
    from: options.get("from"),
    source: options.get("source") ?? "/",
    variable: options.get("env"),
    readOnly: type === "bind" ? !isOn("rw") && options.get("ro") !== "false" : isOn("ro"),
    isRequired: isOn("required"),
    isLocked: (options.get("sharing") ?? "shared") !== "shared",
    uid: number("uid", 10, "0"),
    gid: number("gid", 10, "0"),
    mode: number("mode", 8, type === "secret" ? "400" : "755"),
  };
}

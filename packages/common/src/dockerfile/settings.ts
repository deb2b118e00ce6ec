/** The instructions that change an image's configuration. Throws `BuildError`. */
import { parseDuration } from "../duration.ts";
import { normalizeSignal } from "../model/signals.ts";
import { BuildError } from "./build-error.ts";
import {
  type DockerfileInstruction,
  parseExecForm,
  splitAssignment,
  withHereDocuments,
} from "./instructions.ts";
import type { BuildStageState, ImageSettings } from "./stage-state.ts";
import {
  buildVariableScope,
  parseImageEnv,
  resolveImagePath,
  withImageSettings,
  wrapInImageShell,
} from "./stage-state.ts";
import type { VariableScope } from "./words.ts";
import { expandShellWord, splitShellWords } from "./words.ts";

export interface BuildArgValues {
  /** From --build-arg. */
  readonly given: ReadonlyMap<string, string>;
  /** From ARG lines before the first FROM. */
  readonly globals: ReadonlyMap<string, string>;
}

export function applyConfigInstruction(
  state: BuildStageState,
  step: DockerfileInstruction,
  values: BuildArgValues,
): BuildStageState {
  const scope = buildVariableScope(state, step);
  if (step.keyword === "ARG") {
    return {
      ...state,
      args: new Map([...state.args, ...resolveArgInstruction(step, scope, values)]),
    };
  }
  if (step.keyword === "MAINTAINER")
    return { ...state, image: { ...state.image, author: step.rest } };
  const hasOwnCmd = state.hasOwnCmd || step.keyword === "CMD";
  const args = new Map(state.args);
  if (step.keyword === "ENV") for (const [name] of parsePairs(step.rest, scope)) args.delete(name);
  return withImageSettings({ ...state, args, hasOwnCmd }, evaluate(state, step, scope));
}

export function resolveArgInstruction(
  step: DockerfileInstruction,
  scope: VariableScope,
  values: BuildArgValues,
) {
  const declared = new Map<string, string>();
  const variables = new Map(scope.variables);
  for (const [name, fallback] of splitShellWords(step.rest, step.escaper).map(splitAssignment)) {
    const value =
      values.given.get(name) ??
      (fallback === undefined
        ? values.globals.get(name)
        : expandShellWord(fallback, { ...scope, variables }));
    if (value === undefined) continue;
    declared.set(name, value);
    variables.set(name, value);
  }
  return declared;
}

function evaluate(
  state: BuildStageState,
  step: DockerfileInstruction,
  scope: VariableScope,
): ImageSettings {
  const { config } = state.image;
  const { rest } = step;
  const expand = (word: string): string => expandShellWord(word, scope);
  const command = () => [...(parseExecForm(rest) ?? wrapInImageShell(state, rest))];
  switch (step.keyword) {
    case "ENV": {
      const all = new Map([...parseImageEnv(config), ...parsePairs(rest, scope)]);
      return { Env: [...all].map((pair) => pair.join("=")) };
    }
    case "LABEL":
      return { Labels: { ...config.Labels, ...Object.fromEntries(parsePairs(rest, scope)) } };
    case "CMD":
      return { Cmd: command() };
    case "ENTRYPOINT":
      return { Entrypoint: command(), Cmd: state.hasOwnCmd ? config.Cmd : undefined };
    case "SHELL":
      return { Shell: command() };
    case "USER":
      return { User: expand(rest) };
    case "WORKDIR":
      return { WorkingDir: resolveImagePath(state, expand(rest)) };
    case "EXPOSE": {
      const ports = splitShellWords(expand(rest), step.escaper).flatMap(parsePorts);
      return { ExposedPorts: { ...config.ExposedPorts, ...asSet(ports) } };
    }
    case "VOLUME": {
      const paths = (parseExecForm(rest) ?? splitShellWords(rest, step.escaper)).map(expand);
      if (paths.includes("")) throw new BuildError("the path of a volume is empty");
      return { Volumes: { ...config.Volumes, ...asSet(paths) } };
    }
    case "STOPSIGNAL":
      return { StopSignal: requireSignal(expand(rest)) };
    case "HEALTHCHECK":
      return { Healthcheck: parseHealthcheck(step) };
    case "ONBUILD":
      return { OnBuild: [...(config.OnBuild ?? []), withHereDocuments(step)] };
    default:
      return {};
  }
}

/** `a=1 b=2`, or the older `a the rest of the line`. */
function parsePairs(text: string, scope: VariableScope): readonly (readonly [string, string])[] {
  const words = splitShellWords(text, scope.escaper);
  const [first = ""] = words;
  const pairs = first.includes("=")
    ? words.map(splitAssignment)
    : [[first, text.slice(first.length).trim()]];
  return pairs.map(([name = "", value = ""]) => [
    expandShellWord(name, scope),
    expandShellWord(value, scope),
  ]);
}

function asSet(keys: readonly string[]): Record<string, object> {
  return Object.fromEntries(keys.map((key) => [key, {}]));
}

/** Docker accepts a host port before a colon, and ignores it. */
function parsePorts(word: string): readonly string[] {
  const form = /^(?:.*:)?(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/;
  const [, low, high = low, protocol = "tcp"] = form.exec(word.toLowerCase()) ?? [];
  const length = Number(high) - Number(low) + 1;
  if (!(length > 0 && Number(high) <= 65_535)) {
    throw new BuildError(`${word} is not a port: expected 80, 53/udp or 8000-8010`);
  }
  return Array.from({ length }, (_, at) => `${Number(low) + at}/${protocol}`);
}

function requireSignal(name: string): string {
  if (normalizeSignal(name) !== undefined) return name;
  throw new BuildError(`${name} is not a signal`);
}

const HEALTH_TIMES: Readonly<Record<string, string>> = {
  interval: "Interval",
  timeout: "Timeout",
  "start-period": "StartPeriod",
  "start-interval": "StartInterval",
};

function parseHealthcheck({ rest, flags }: DockerfileInstruction): object {
  if (rest.toUpperCase() === "NONE") return { Test: ["NONE"] };
  const command = rest.slice("CMD".length).trim();
  const words = parseExecForm(command);
  const options = flags.map(([name, written]) => {
    const value = written.replaceAll(/["']/g, "");
    if (name === "retries") {
      if (/^\d{1,9}$/.test(value)) return ["Retries", Number(value)];
      throw new BuildError(`--retries=${value} is not an integer`);
    }
    const nanoseconds = parseDuration(value, "ns");
    if (nanoseconds !== undefined) return [HEALTH_TIMES[name], nanoseconds];
    throw new BuildError(`--${name}=${value} is not a duration such as 30s`);
  });
  const Test = words === undefined ? ["CMD-SHELL", command] : ["CMD", ...words];
  return { Test, ...Object.fromEntries(options) };
}

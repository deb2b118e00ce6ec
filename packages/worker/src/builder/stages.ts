/** Runs the stages of a Dockerfile, step by step, and prints the progress as Docker does. */
import { must } from "@skein/common/assert";
import { BuildError } from "@skein/common/dockerfile/build-error";
import type { BuildStage, Dockerfile } from "@skein/common/dockerfile/dockerfile";
import { parseDockerfile } from "@skein/common/dockerfile/dockerfile";
import type { DockerfileInstruction } from "@skein/common/dockerfile/instructions";
import { applyConfigInstruction, type BuildArgValues } from "@skein/common/dockerfile/settings";
import type { BuildStageState, BuildStepResult } from "@skein/common/dockerfile/stage-state";
import {
  baseConfigSchema,
  beginBuildStage,
  expandInstructionFlag,
  recordBuildStep,
  withImageSettings,
} from "@skein/common/dockerfile/stage-state";
import { expandShellWord } from "@skein/common/dockerfile/words";
import { toImageArchitecture } from "@skein/common/image/config";
import { IMAGE_LAYERS_MAX } from "@skein/common/image/limits";
import { hashCacheKey } from "@skein/common/system/cache-key";
import * as v from "valibot";
import { planCopyStep } from "./copy-plan.ts";
import { createContextCopySteps, createCopyStep, createWorkdirStep } from "./copy-step.ts";
import type { BuildEnvironment, BuildFileStep, LayerStack } from "./file-step.ts";
import type { BaseImage, BuilderWorkerApi, BuiltImage } from "./protocol.ts";
import { planRunStep } from "./run-plan.ts";
import { DockerfileRunStep } from "./run-step.ts";
import {
  findEarlierStage,
  findRequiredStages,
  findUnusedBuildArgs,
  resolveGlobalBuildArgs,
} from "./stage-order.ts";

/** Part of every cache key. Raise it whenever the same step would write other files than before. */
const STEP_FORMAT = 3;

const NATIVE = `linux/${toImageArchitecture(process.arch)}`;

/** A stage as built so far. Its layers above the base image's are in the cache. */
interface Built {
  readonly state: BuildStageState;
  readonly base: BaseImage | undefined;
  /** When its last file step ran. Even a step that wrote nothing invalidates those after it. */
  readonly ranAt?: string | undefined;
}

export class BuildStageRunner {
  readonly #env: BuildEnvironment;
  readonly #file: Dockerfile;
  readonly #worker: BuilderWorkerApi;
  readonly #values: BuildArgValues;
  readonly #platform: string;
  /** The stages to build. More are added when a variable or an ONBUILD line names one. */
  readonly #needed: Set<BuildStage>;
  readonly #built = new Map<BuildStage, Built>();
  readonly #images = new Map<string, BaseImage>();
  #steps = 0;
  #triggers = 0;

  constructor(env: BuildEnvironment, file: Dockerfile, worker: BuilderWorkerApi) {
    this.#env = env;
    this.#file = file;
    this.#worker = worker;
    this.#platform = env.options.platform || NATIVE;
    const given = new Map(Object.entries(env.options.args));
    const globals = resolveGlobalBuildArgs(file, given, { BUILD: NATIVE, TARGET: this.#platform });
    this.#values = { given, globals };
    this.#needed = new Set(findRequiredStages(file, env.options.target, globals));
  }

  async run(): Promise<BuiltImage> {
    const { options, cache } = this.#env;
    let last: Built | undefined;
    for (const stage of [...this.#needed]) last = await this.#stage(stage);
    const built = must(last, "a target stage");
    const unused = findUnusedBuildArgs(this.#file, this.#values.given).join(" ");
    if (unused !== "")
      console.log(`[Warning] One or more build-args [${unused}] were not consumed`);
    const Labels = { ...built.state.image.config.Labels, ...options.labels };
    const own = ownLayers(built).map((diffId) => ({ file: cache.layer(diffId, "layer.tgz") }));
    return {
      config: JSON.stringify(withImageSettings(built.state, { Labels }).image),
      layers: [...(built.base?.layers ?? []), ...own],
    };
  }

  async #stage(stage: BuildStage): Promise<Built> {
    const known = this.#built.get(stage);
    if (known !== undefined) return known;
    this.#needed.add(stage);
    const { state, base, ranAt } = await this.#runAndPrint(stage.from, () => this.#from(stage));
    const triggers = parseTriggers(state, stage);
    this.#triggers += triggers.length;
    let built: Built = { base, ranAt, state: beginBuildStage(state.image, state.args) };
    for (const step of [...triggers, ...stage.steps]) {
      built = await this.#runAndPrint(step, () => this.#step(stage, built, step));
    }
    this.#built.set(stage, built);
    return built;
  }

  async #runAndPrint(step: DockerfileInstruction, work: () => Promise<Built>): Promise<Built> {
    const total = [...this.#needed].reduce(
      (sum, { steps }) => sum + steps.length + 1,
      this.#triggers,
    );
    this.#steps += 1;
    console.log(`Step ${this.#steps}/${total} : ${step.text}`);
    return work().catch((error: Error) => {
      const code = error instanceof BuildError ? error.exitCode : 1;
      throw new BuildError(`Dockerfile line ${step.line}: ${error.message}`, code);
    });
  }

  async #from(stage: BuildStage): Promise<Built> {
    const scope = { variables: this.#values.globals, escaper: stage.from.escaper };
    const name = expandShellWord(stage.base, scope);
    if (name === "")
      throw new BuildError(`${stage.base} is empty\nSet it with an ARG before FROM.`);
    return this.#source(
      stage,
      name,
      expandInstructionFlag(stage.from, "platform", scope) || this.#platform,
    );
  }

  /** An earlier stage, an image, or scratch. */
  async #source(stage: BuildStage, name: string, platform: string): Promise<Built> {
    const earlier = findEarlierStage(this.#file, stage, name);
    if (earlier !== undefined) return this.#stage(earlier);
    const base = name === "scratch" ? undefined : await this.#image(name, platform);
    const [os, architecture, variant] = platform.split("/");
    const empty = { os, architecture, variant, rootfs: { diff_ids: [] } };
    const image = v.parse(baseConfigSchema, base === undefined ? empty : JSON.parse(base.config));
    return { base, state: { image, args: new Map(), hasOwnCmd: false } };
  }

  /** Each name is resolved once, so it means the same image throughout a build. */
  async #image(name: string, platform: string): Promise<BaseImage> {
    const key = `${name} ${platform}`;
    const image = this.#images.get(key) ?? (await this.#worker.base(name, platform));
    this.#images.set(key, image);
    console.log(` ---> ${image.id.slice(7, 19)}`);
    return image;
  }

  async #step(stage: BuildStage, built: Built, step: DockerfileInstruction): Promise<Built> {
    const state = applyConfigInstruction(built.state, step, this.#values);
    const parts = [(await this.#fileStep(stage, state, step)) ?? []].flat();
    if (parts.length === 0) return { ...built, state: recordBuildStep(state, step.text) };
    const startedAt = new Date().toISOString();
    let next = state;
    let ranAt = "";
    for (const part of parts) {
      const result = await this.#cached(part, built, this.#stack({ ...built, state: next }));
      if (result.created > ranAt) ranAt = result.created;
      next = recordBuildStep(next, step.text, { ...result, created: ranAt });
    }
    if (ranAt < startedAt) console.log(" ---> Using cache");
    if (next.image.rootfs.diff_ids.length > IMAGE_LAYERS_MAX) {
      throw new BuildError(`an image has at most ${IMAGE_LAYERS_MAX} layers\nCombine some steps.`);
    }
    return { ...built, state: next, ranAt };
  }

  async #fileStep(stage: BuildStage, state: BuildStageState, step: DockerfileInstruction) {
    if (step.keyword === "WORKDIR") return createWorkdirStep(this.#env, state.image.config);
    if (step.keyword === "COPY" || step.keyword === "ADD") {
      const plan = planCopyStep(state, step);
      if (plan.from !== undefined)
        return createCopyStep(this.#env, plan, [], await this.#resolveLayers(stage, plan.from));
      // Half of an image's layers are left for the steps that follow.
      const layersMax = IMAGE_LAYERS_MAX / 2 - state.image.rootfs.diff_ids.length;
      return createContextCopySteps(this.#env, plan, layersMax);
    }
    if (step.keyword !== "RUN") return undefined;
    const plan = planRunStep(state, step);
    const stacks = new Map<string, LayerStack>();
    for (const { from } of plan.mounts) {
      if (from !== undefined) stacks.set(from, await this.#resolveLayers(stage, from));
    }
    return new DockerfileRunStep(this.#env, plan, stacks);
  }

  async #resolveLayers(stage: BuildStage, name: string): Promise<LayerStack> {
    const isStage =
      /^\d+$/.test(name) || this.#file.stages.some((other) => other.name === name.toLowerCase());
    if (isStage && findEarlierStage(this.#file, stage, name) === undefined) {
      throw new BuildError(`stage ${name} must come before the stage that uses it`);
    }
    return this.#stack(await this.#source(stage, name, this.#platform));
  }

  #stack(built: Built): LayerStack {
    return {
      diffIds: built.state.image.rootfs.diff_ids,
      directories: async () => [
        ...(built.base === undefined ? [] : await this.#worker.unpack(built.base.digest)),
        ...ownLayers(built).map((diffId) => this.#env.cache.layer(diffId, "files")),
      ],
    };
  }

  /** `below` also has the earlier parts of a COPY. They are not in the key, which `built` gives. */
  async #cached(step: BuildFileStep, built: Built, below: LayerStack): Promise<BuildStepResult> {
    const { cache, workspace, options, hasManyIds } = this.#env;
    const missed: string[] = [];
    const lookup = (inputs: unknown): BuildStepResult | undefined => {
      const key = hashCacheKey(
        STEP_FORMAT,
        hasManyIds,
        built.state.image.rootfs.diff_ids,
        built.ranAt,
        step.plan,
        inputs,
      );
      const found = options.usesCache ? cache.find(key) : undefined;
      if (found === undefined) missed.push(key);
      return found;
    };
    let result = (step.origin && lookup(step.origin)) ?? lookup(await step.inputs?.());
    if (result === undefined) {
      const upper = workspace.directory();
      await step.perform(await below.directories(), upper);
      workspace.unmount();
      result = await cache.commit(upper, workspace);
    }
    for (const key of missed) cache.put(key, result);
    return result;
  }
}

function ownLayers({ state, base }: Built): readonly string[] {
  return state.image.rootfs.diff_ids.slice(base?.layers.length);
}

/** The base image's ONBUILD instructions. Their errors point to the FROM line. */
function parseTriggers(
  { image }: BuildStageState,
  { from }: BuildStage,
): readonly DockerfileInstruction[] {
  const read = parseDockerfile(["FROM base", ...(image.config.OnBuild ?? [])].join("\n"));
  if (!read.ok) throw new BuildError(`ONBUILD of ${from.rest}: ${read.error}`);
  return read.value.stages.flatMap(({ steps }) =>
    steps.map((step) => ({ ...step, line: from.line })),
  );
}

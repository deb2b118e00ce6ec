/** A teacher's experiment, from YAML or JSON. It is data: it can name no program and no address. */
import { decodeText } from "@skein/common/decode-text";
import { fail, ok, type Result } from "@skein/common/result";
import { count, decodeWith } from "@skein/common/schema";
import {
  EXPERIMENT_BYTES_MAX,
  EXPERIMENT_CONDITIONS,
  EXPERIMENT_NODE_ACTIONS,
  EXPERIMENT_SERVICE_ACTIONS,
  EXPERIMENT_TARGETS,
  type Experiment,
} from "@skein/dashboard/experiment";
import * as v from "valibot";
import { parseYamlTree } from "../stack/read-yaml.ts";

/** Steps of a teacher's experiment: many times what fits a lesson. */
const EXPERIMENT_STEPS_MAX = 100;

/** YAML reads the choice `2` as a number. */
const nonEmptyText = v.pipe(
  v.union([v.string(), v.number(), v.boolean()], "must be text"),
  v.transform((value) => String(value).trim()),
  v.nonEmpty("is empty"),
);

function fields<const Entries extends v.ObjectEntries>(entries: Entries) {
  const keys = Object.keys(entries).join(", ");
  return v.strictObject(entries, ({ expected }) => {
    if (expected === "Object") return `must be a map with the keys ${keys}`;
    return expected === "never" ? `is unknown: the keys are ${keys}` : "is missing";
  });
}

function oneOf<const Options extends readonly string[]>(options: Options) {
  return v.picklist(options, ({ received }) => `${received} must be one of: ${options.join(", ")}`);
}

const prediction = v.pipe(
  fields({
    predict: nonEmptyText,
    choices: v.pipe(v.array(nonEmptyText), v.minLength(2, "needs at least two choices")),
    right: nonEmptyText,
    because: nonEmptyText,
  }),
  v.transform((step) => ({ ...step, right: step.choices.indexOf(step.right) })),
  v.check(({ right }) => right >= 0, "right must repeat one of the choices"),
);
const action = v.pipe(
  fields({
    act: oneOf([...EXPERIMENT_NODE_ACTIONS, ...EXPERIMENT_SERVICE_ACTIONS]),
    on: v.exactOptional(oneOf(EXPERIMENT_TARGETS)),
    text: nonEmptyText,
  }),
  v.check(({ act, on }) => on !== "workers" || act === "cut", "only cut can act on workers"),
);
const check = fields({ until: oneOf(EXPERIMENT_CONDITIONS), text: nonEmptyText });

const step = v.lazy((input) => {
  if ("predict" in Object(input)) return prediction;
  if ("act" in Object(input)) return action;
  return "until" in Object(input) ? check : v.never("needs one of predict, act and until");
});

const amount = v.exactOptional(count);
const fileSchema = fields({
  question: nonEmptyText,
  needs: v.optional(
    fields({ managers: amount, managersMax: amount, workers: amount, tasks: amount }),
    {},
  ),
  steps: v.pipe(
    v.array(step),
    v.nonEmpty("needs at least one step"),
    v.maxLength(EXPERIMENT_STEPS_MAX, `may have at most ${EXPERIMENT_STEPS_MAX} steps`),
  ),
  lesson: nonEmptyText,
});

export function parseExperiment(bytes: Uint8Array): Result<Experiment, string> {
  if (bytes.length > EXPERIMENT_BYTES_MAX) {
    return fail(`it is longer than ${EXPERIMENT_BYTES_MAX} bytes\nSplit it into several files.`);
  }
  const text = decodeText(bytes);
  if (!text.ok) return fail(`it ${text.error}`);
  const tree = parseYamlTree(text.value);
  if (!tree.ok) return tree;
  const file = decodeWith(fileSchema, tree.value);
  if (file.ok) return ok({ name: "file", ...file.value });
  return fail(
    file.error.reason.replace(
      /^steps\.(\d+)(\.)?/,
      (_all, at, dot) => `step ${Number(at) + 1}${dot ? ", " : ""}`,
    ),
  );
}

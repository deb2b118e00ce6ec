/** The flags that configure how a service is updated and rolled back. */
import { objectAt } from "./spec.ts";
import type { SpecFlag } from "./spec-flag-kinds.ts";
import { choiceFlag, numberFlag, timeFlag, valueFlag } from "./spec-flag-kinds.ts";
import { duration, ratio } from "./values.ts";

/** Settings that Docker's spec has no field for. They are stored in the service's labels. */
const BY_LABEL: readonly SpecFlag[] = [
  labelledTime("--update-standby", "Time to keep the old tasks after a blue-green update"),
  labelledTime(
    "--update-deadline",
    "Time limit for a new task to accept connections (default: 5m)",
  ),
];

function labelledTime(flag: string, help: string): SpecFlag {
  const label = `skein${flag.replaceAll(/-+/g, ".")}`;
  return valueFlag(
    { use: "both", flags: `${flag} <duration>`, help },
    duration,
    (spec, milliseconds) => {
      objectAt(spec, "Labels")[label] = `${milliseconds}ms`;
    },
  );
}

function updates(word: string, key: string): readonly SpecFlag[] {
  const path = [key];
  const isUpdate = word === "update";
  const actions = isUpdate ? ["pause", "continue", "rollback"] : ["pause", "continue"];
  const orders = ["stop-first", "start-first", ...(isUpdate ? ["blue-green"] : [])];
  return [
    numberFlag(`--${word}-parallelism <n>`, "Number of tasks to replace at once (0 for all)", {
      path,
      key: "Parallelism",
    }),
    timeFlag(`--${word}-delay <duration>`, "Delay between batches of tasks", {
      path,
      key: "Delay",
    }),
    timeFlag(`--${word}-monitor <duration>`, "Time to monitor each new task for failure", {
      path,
      key: "Monitor",
    }),
    numberFlag(
      `--${word}-max-failure-ratio <ratio>`,
      "Fraction of tasks that may fail, from 0 to 1",
      {
        path,
        key: "MaxFailureRatio",
        read: ratio,
      },
    ),
    choiceFlag(`--${word}-order <order>`, `Order of the ${word}`, orders, { path, key: "Order" }),
    choiceFlag(`--${word}-failure-action <action>`, "Action on failure", actions, {
      path,
      key: "FailureAction",
    }),
    ...(isUpdate ? BY_LABEL : []),
  ];
}

export const UPDATE_FLAGS: readonly SpecFlag[] = [
  ...updates("update", "UpdateConfig"),
  ...updates("rollback", "RollbackConfig"),
];

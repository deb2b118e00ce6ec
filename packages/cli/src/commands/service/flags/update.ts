/** The flags that configure how a service is updated and rolled back. */

import type { LabelName } from "@skein/common/model/labels/table";
import { parseDurationFlag, parseRatioFlag } from "../../shared/flag-parsers.ts";
import { ensureObjectAt } from "../spec.ts";
import { choiceFlag, durationFlag, numberFlag, type SpecFlag, valueFlag } from "./builders.ts";

/** Settings that Docker's spec has no field for. They are stored in the service's labels. */
const BY_LABEL: readonly SpecFlag[] = [
  durationLabelFlag(
    "--update-standby",
    "skein.update.standby",
    "Time to keep the old tasks after a blue-green update",
  ),
  durationLabelFlag(
    "--update-deadline",
    "skein.update.deadline",
    "Time limit for a new task to accept connections (default: 5m)",
  ),
];

function durationLabelFlag(flag: string, label: LabelName, help: string): SpecFlag {
  return valueFlag(
    { use: "both", flags: `${flag} <duration>`, help },
    parseDurationFlag,
    (spec, milliseconds) => {
      ensureObjectAt(spec, "Labels")[label] = `${milliseconds}ms`;
    },
  );
}

function updateConfigFlags(kind: string, key: string): readonly SpecFlag[] {
  const isUpdate = kind === "update";
  const actions = isUpdate ? ["pause", "continue", "rollback"] : ["pause", "continue"];
  const orders = ["stop-first", "start-first", ...(isUpdate ? ["blue-green"] : [])];
  return [
    numberFlag(`--${kind}-parallelism <n>`, "Number of tasks to replace at once (0 for all)", [
      key,
      "Parallelism",
    ]),
    durationFlag(`--${kind}-delay <duration>`, "Delay between batches of tasks", [key, "Delay"]),
    durationFlag(`--${kind}-monitor <duration>`, "Time to monitor each new task for failure", [
      key,
      "Monitor",
    ]),
    numberFlag(
      `--${kind}-max-failure-ratio <ratio>`,
      "Fraction of tasks that may fail, from 0 to 1",
      [key, "MaxFailureRatio"],
      parseRatioFlag,
    ),
    choiceFlag(`--${kind}-order <order>`, `Order of the ${kind}`, orders, [key, "Order"]),
    choiceFlag(`--${kind}-failure-action <action>`, "Action on failure", actions, [
      key,
      "FailureAction",
    ]),
    ...(isUpdate ? BY_LABEL : []),
  ];
}

export const UPDATE_CONFIG_FLAGS: readonly SpecFlag[] = [
  ...updateConfigFlags("update", "UpdateConfig"),
  ...updateConfigFlags("rollback", "RollbackConfig"),
];

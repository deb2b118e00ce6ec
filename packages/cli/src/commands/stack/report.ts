/** Prints what a deployment changed, and waits for its result. */
import type { ApiService } from "@skein/common/api/objects";
import type { DeployedStack, StackChanges } from "@skein/common/api/skein-responses";
import { STACK_LABEL } from "@skein/common/model/stack";
import type { ApiClient } from "../../api/client.ts";
import { plural } from "../../output/text.ts";
import { adviseOnReadOnlyPaths, type PathPlan } from "../../stack/project-paths/plan.ts";
import { DETACH_OPTION, TIMEOUT_OPTION } from "../service/finish.ts";
import { ConvergeError, withInterruptNotice } from "../service/wait.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callRoute } from "../shared/requests.ts";
import {
  CommandError,
  colours,
  type GlobalFlags,
  print,
  printJson,
  printNotice,
} from "../shared/target.ts";
import { waitForServices } from "./converge-all.ts";
import { adviseOnStoppedRelease } from "./release-advice.ts";

export type ReportFlags = GlobalFlags & {
  readonly plan?: boolean;
  readonly detach?: boolean;
  readonly timeout?: number;
  /** The paths beside the file, if this command sent them. */
  readonly paths?: PathPlan["paths"] | undefined;
};

export function addWaitFlags(command: SkeinCommand): SkeinCommand {
  return command.option(...DETACH_OPTION).option(...TIMEOUT_OPTION);
}

/** Prints the changes. Then waits for every service to converge, unless detached. */
export async function reportAndWait(
  api: ApiClient,
  stack: string,
  response: StackChanges & Pick<DeployedStack, "SpecDigests" | "Warnings">,
  flags: ReportFlags,
): Promise<void> {
  response.Warnings.forEach(printNotice);
  if (flags.json === true) printJson(response);
  else printChanges(response);
  if (flags.plan === true || flags.detach === true) return;
  // A removal can be held too. A manager of an earlier release does not report for how long.
  const names = response.Changes.filter(({ Kind }) => Kind === "service")
    .filter(({ Action }) => Action !== "remove" || response.SpecDigests !== undefined)
    .map(({ Name }) => Name);
  const options = {
    quiet: flags.json === true,
    timeoutMs: flags.timeout,
    digests: response.SpecDigests,
  };
  try {
    await withInterruptNotice(() => waitForServices(api, names, options));
  } catch (error) {
    if (!(error instanceof ConvergeError)) throw error;
    const services = await fetchStackServices(api, stack, `watch stack ${stack}`).catch(() => []);
    const { name, output } = error.failed;
    const advice = adviseOnStoppedRelease(stack, name, services);
    const others = names.length === 1 ? "" : "\nThe rollouts of the stack's other services go on.";
    const message = advice ? `${error.reason}\n${advice}` : `${error.message}${others}`;
    const paths = adviseOnReadOnlyPaths(flags.paths ?? [], name.slice(stack.length + 1), output);
    throw new CommandError(`${message}${paths}`);
  }
}

const SIGNS: Readonly<Record<string, string>> = { create: "+", update: "~", remove: "-" };

export function printChanges(response: StackChanges): void {
  const changes = response.Changes;
  for (const row of changes) {
    const sign = SIGNS[row.Action];
    if (sign === undefined) continue;
    print(`${paint(sign)} ${row.Kind} ${row.Name}`);
    for (const reason of row.Reasons ?? []) print(`    ${reason}`);
  }
  const unchanged = changes.filter((row) => row.Action === "keep").length;
  if (unchanged > 0) print(`= ${plural(unchanged, "object")} unchanged`);
}

function paint(sign: string): string {
  if (sign === "+") return colours.green(sign);
  return sign === "-" ? colours.red(sign) : colours.yellow(sign);
}

/** Finds the stack's services by label, so that a stack made by `docker stack` works too. */
export async function fetchStackServices(
  api: ApiClient,
  name: string,
  what: string,
): Promise<readonly ApiService[]> {
  const filters = JSON.stringify({ label: { [`${STACK_LABEL}=${name}`]: true } });
  const services = await callRoute(api, "GET /services", what, { query: { filters, status: "1" } });
  if (services.length > 0) return services;
  throw new CommandError(`Cannot ${what}: stack ${name} not found\nRun: skein stack ls`);
}

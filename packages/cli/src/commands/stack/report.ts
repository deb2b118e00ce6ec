/** Prints what a deployment changed, and waits for its result. */
import type { ApiService } from "@skein/common/api/objects";
import type { StackChanges } from "@skein/common/api/skein-responses";
import { STACK_LABEL } from "@skein/common/compose/engine-spec";
import type { ApiClient } from "../../api/client.ts";
import { plural } from "../../output/text.ts";
import { ConvergeError } from "../service/converge.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callRoute } from "../shared/requests.ts";
import { CommandError, colours, type GlobalFlags, print, printJson } from "../shared/target.ts";
import { waitForServices } from "./converge-all.ts";
import { adviseOnStoppedRelease } from "./release-advice.ts";

export type ReportFlags = GlobalFlags & { readonly plan?: boolean; readonly detach?: boolean };

export function addWaitFlags(command: SkeinCommand): SkeinCommand {
  return command.option("-d, --detach", "Exit immediately instead of waiting for the tasks to run");
}

/** Prints the changes. Then waits for every service to converge, unless detached. */
export async function reportAndWait(
  api: ApiClient,
  stack: string,
  response: StackChanges,
  flags: ReportFlags,
): Promise<void> {
  if (flags.json === true) printJson(response);
  else printChanges(response);
  if (flags.plan === true || flags.detach === true) return;
  const names = response.Changes.filter(
    (row) => row.Kind === "service" && row.Action !== "remove",
  ).map((row) => row.Name);
  try {
    await waitForServices(api, names, flags.json === true);
  } catch (error) {
    if (!(error instanceof ConvergeError)) throw error;
    const services = await fetchStackServices(api, stack, `watch stack ${stack}`).catch(() => []);
    const advice = adviseOnStoppedRelease(stack, error.service, services);
    throw advice === undefined ? error : new CommandError(`${error.reason}\n${advice}`);
  }
}

const SIGNS: Readonly<Record<string, string>> = { create: "+", update: "~", remove: "-" };

export function printChanges(response: StackChanges): void {
  const changes = response.Changes;
  for (const row of changes) {
    const sign = SIGNS[row.Action];
    if (sign === undefined) continue;
    print(`${paint(sign)} ${row.Kind} ${row.Name}`);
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

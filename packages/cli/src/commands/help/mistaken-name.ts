/** Explains a failed command that got a stack's name in place of a service's, or the reverse. */
import { STACK_LABEL } from "@skein/common/model/stack";
import type { Command } from "commander";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { shellQuote } from "../../output/text.ts";
import { formatSelfCommand } from "../service/self-command.ts";
import { buildFilterQuery, getServiceName } from "../shared/requests.ts";
import { type GlobalFlags, tryConnectApi } from "../shared/target.ts";

/** The subcommands that both `skein service` and `skein stack` have. */
const SHARED_VERBS = ["rollback", "rm", "history", "ps"];

/** The remedy for a name that is simply unknown. */
const LIST_REMEDY = /\nRun: skein (service|stack) ls$/gm;

interface Flags extends GlobalFlags {
  readonly rollback?: boolean;
  readonly service?: string;
}

interface Attempt {
  /** `skein`, with the flags that chose the cluster. */
  readonly self: string;
  readonly verb: string;
  readonly name: string;
}

/** Returns the error's message, with a better remedy if there is one. It only reads. */
export async function explainMistakenNames(command: Command, message: string): Promise<string> {
  const flags = command.optsWithGlobals<Flags>();
  const missing = listNames(command, flags).filter((name) => isReportedMissing(message, name));
  if (missing.length === 0) return message;

  const api = await tryConnectApi(flags);
  if (!api.ok) return message;

  const self = formatSelfCommand(flags);
  const verb = flags.rollback === true ? "rollback" : command.name();
  const explain = command.parent?.name() === "stack" ? explainServiceName : explainStackName;
  const found = await Promise.all(missing.map((name) => explain(api.value, { self, verb, name })));
  const hints = found.filter((hint) => hint !== undefined);
  return hints.length === 0 ? message : [message.replace(LIST_REMEDY, ""), ...hints].join("\n");
}

/** The names of services, tasks or stacks on the command line. `scale` has them as NAME=N. */
function listNames(command: Command, { service }: Flags): readonly string[] {
  if (service !== undefined) return [service];
  if (!/service|task|stack/.test(command.registeredArguments[0]?.name() ?? "")) return [];

  const words: readonly string[] = [command.processedArgs[0] ?? []].flat();
  return [...new Set(words.map((word) => word.replace(/=\d+$/, "")))];
}

/** Both texts are Docker's. A command with several names may have found the others. */
function isReportedMissing(message: string, name: string): boolean {
  const endings = [` ${name} not found`, `No such container: ${name}`];
  return message.split("\n").some((line) => endings.some((ending) => line.endsWith(ending)));
}

/** Undefined if no stack has this name. */
export async function explainStackName(
  api: ApiClient,
  { self, verb, name }: Attempt,
): Promise<string | undefined> {
  const query = buildFilterQuery([`label=${STACK_LABEL}=${name}`], verb);
  const services = await tryCallRoute(api, "GET /services", { query });
  if (!services.ok || services.value.length === 0) return undefined;

  const remedy = SHARED_VERBS.includes(verb)
    ? `Run: ${self} stack ${verb} ${shellQuote(name)}`
    : `Name one of its services: ${services.value.map(getServiceName).toSorted().join(", ")}`;
  return `The name ${name} is that of a stack.\n${remedy}`;
}

async function explainServiceName(
  api: ApiClient,
  { self, verb, name }: Attempt,
): Promise<string | undefined> {
  const service = await tryCallRoute(api, "GET /services/{id}", { id: name });
  if (!service.ok || getServiceName(service.value) !== name) return undefined;

  const stack = service.value.Spec.Labels?.[STACK_LABEL];
  const lines = [`The name ${name} is that of a service${stack ? ` of stack ${stack}` : ""}.`];
  if (SHARED_VERBS.includes(verb)) lines.push(`Run: ${self} service ${verb} ${shellQuote(name)}`);
  if (stack) lines.push(`For the whole stack, run: ${self} stack ${verb} ${shellQuote(stack)}`);
  return lines.join("\n");
}

/** `stop` is a verb of other tools. It prints the Skein command for the object that it names. */
import { tryCallRoute } from "../../api/typed-call.ts";
import { shellQuote } from "../../output/text.ts";
import { explainStackName } from "../help/mistaken-name.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callRoute, connectApi, getServiceName } from "../shared/requests.ts";
import { CommandError, findLocalCluster, type GlobalFlags, printNotice } from "../shared/target.ts";
import { formatSelfCommand } from "./self-command.ts";

const USAGE_ERROR = 2;

export function addStopHint(program: SkeinCommand): void {
  program
    .command("stop [name...]", { hidden: true })
    .description("Explain how to stop a service, a node or the local cluster")
    .examples("skein stop web")
    .run(async (names: string[], flags: GlobalFlags) => {
      const lines = [`Cannot ${["stop", ...names].join(" ")}: there is no stop command`];
      for (const name of names) lines.push(await suggestForName(name, flags));
      if (names.length > 0) throw new CommandError(lines.join("\n"));
      printNotice([...lines, suggestWithoutName(flags)].join("\n"));
      process.exitCode = USAGE_ERROR;
    });
}

function suggestWithoutName(flags: GlobalFlags): string {
  const self = formatSelfCommand(flags);
  const service = `To stop a service's tasks, use ${self} scale SERVICE=0.`;
  if (findLocalCluster(flags) === undefined) return service;
  return `${service}\nA local cluster keeps its state when it stops.\nRun: ${self} down`;
}

async function suggestForName(name: string, flags: GlobalFlags): Promise<string> {
  const self = formatSelfCommand(flags);
  const word = shellQuote(name);
  const local = findLocalCluster(flags);
  if (local?.file.nodes.some((node) => node.name === name || name === "leader")) {
    return `A killed node stays down until you start it.\nRun: ${self} kill ${word}`;
  }
  const what = `stop ${name}`;
  const api = await connectApi(flags, what);
  const services = await callRoute(api, "GET /services", what);
  const service = services.find((found) => getServiceName(found) === name);
  if (service !== undefined) {
    return service.Spec.Mode?.Replicated === undefined
      ? `To stop a job or a global service, remove it.\nRun: ${self} rm ${word}`
      : `With 0 replicas, a service stops and keeps its settings.\nRun: ${self} scale ${word}=0`;
  }
  const owner = services.map(getServiceName).find((found) => name.startsWith(`${found}.`));
  if (owner !== undefined) {
    return `The cluster replaces a task that stops. ${await suggestForName(owner, flags)}`;
  }
  if ((await tryCallRoute(api, "GET /nodes/{id}", { id: name, isExact: true })).ok) {
    return `A drained node runs no tasks.\nRun: ${self} node update --availability drain ${word}`;
  }
  const stack = await explainStackName(api, { self, verb: "stop", name });
  return stack ?? `No service or node is named ${name}.\nRun: ${self} status`;
}

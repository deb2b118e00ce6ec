/** `skein service ls` and `ps`. They run often, and load none of the code for changes. */
import { getCommandPath, type SkeinCommand } from "../shared/command.ts";
import { buildFilterQuery, callRoute, connectApi, listAtTime } from "../shared/requests.ts";
import { print, printJson } from "../shared/target.ts";
import { addListFlags, type ListFlags, printTasksByOwner } from "../shared/tasks.ts";
import { printServiceTable, sortServicesByName } from "./table.ts";

export function addServiceListCommands(program: SkeinCommand): void {
  for (const parent of [ensureServiceCommand(program), program]) addListVerbs(parent);
}

/** Returns `skein service`, and adds it if no other module has. */
export function ensureServiceCommand(program: SkeinCommand): SkeinCommand {
  const found = program.commands.find((command) => command.name() === "service");
  return (found as SkeinCommand | undefined) ?? program.subcommand("service", "Manage services");
}

function addListVerbs(parent: SkeinCommand): void {
  const isShort = parent.name() !== "service";
  const self = getCommandPath(parent);
  addListFlags(parent.subcommand("ls", "List services"))
    .examples(`${self} ls`, `${self} ls --filter name=web`)
    .run(listServices);
  const wanted = isShort ? "[service...]" : "<service...>";
  addListFlags(parent.subcommand(`ps ${wanted}`, "List the tasks of services or stacks"))
    .option("--no-trunc", "Do not truncate IDs")
    .examples(`${self} ps web`, `${self} ps --filter desired-state=running web`)
    .run((names: string[], flags: ListFlags) => printTasksByOwner("service", names, flags));
}

async function listServices(flags: ListFlags): Promise<void> {
  const what = "list services";
  const api = await connectApi(flags, what);
  const query = { status: "true", ...buildFilterQuery(flags.filter ?? [], what) };
  const found =
    flags.at === undefined
      ? await callRoute(api, "GET /services", what, { query })
      : await listAtTime(api, { list: "services", time: flags.at }, what);
  const services = sortServicesByName(found);
  if (flags.json === true) return printJson(services);
  if (flags.quiet === true) return services.forEach((service) => print(service.ID));
  await printServiceTable(api, services);
}

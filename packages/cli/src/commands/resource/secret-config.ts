/**
 * `skein config …` and `skein secret …` manage small pieces of data, with Docker's commands and
 * flags. The two differ only in who may read the data, and the managers enforce that.
 */

import { parseAssignments } from "@skein/common/image/config";
import { CONFIG_BYTES_MAX } from "../../limits.ts";
import { formatAge } from "../../output/age.ts";
import { compareNames } from "../../output/order.ts";
import { readBoundedFile } from "../../read-text.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues } from "../shared/flag-parsers.ts";
import { createPathBuilder, removeObjects } from "../shared/remove.ts";
import {
  buildFilterQuery,
  callApi,
  callRoute,
  connectApi,
  inspectObjects,
} from "../shared/requests.ts";
import { CommandError, type GlobalFlags, print, printJson, printTable } from "../shared/target.ts";
import { addListFlags, type ListFlags } from "../shared/tasks.ts";

/** The API's size limit for the value of a secret. */
const SECRET_BYTES_MAX = 512_000;

type CreateFlags = GlobalFlags & {
  readonly label?: readonly string[];
  readonly templateDriver?: string;
};

/** The singular form, used in commands, paths and messages. */
type Noun = "config" | "secret";

const BYTES_MAX: Readonly<Record<Noun, number>> = {
  config: CONFIG_BYTES_MAX,
  secret: SECRET_BYTES_MAX,
};

export function addSecretOrConfigCommands(program: SkeinCommand, noun: Noun): void {
  const stored = program.command(noun).description(`Manage ${noun}s`);
  stored
    .subcommand(`create <${noun}> <file>`, `Create a ${noun} from a file or standard input`)
    .option("-l, --label <key=value>", "Set a label", collectValues)
    .option("--template-driver <driver>", "Template driver: golang expands {{…}} for each task")
    .examples(`skein ${noun} create motd ./motd.txt`, `date | skein ${noun} create built -`)
    .run((name: string, file: string, flags: CreateFlags) => create(noun, { name, file }, flags));
  stored
    .subcommand(`update <${noun}> <file>`, `Change a ${noun} and update the services that use it`)
    .examples(`skein ${noun} update motd ./motd.txt`)
    .run((name: string, file: string, flags: GlobalFlags) => update(noun, { name, file }, flags));
  addListFlags(stored.subcommand("ls", `List ${noun}s`))
    .examples(`skein ${noun} ls`)
    .run((flags: ListFlags) => listAll(noun, flags));
  stored
    .subcommand(`inspect <${noun}...>`, `Show details of ${noun}s as JSON`)
    .examples(`skein ${noun} inspect motd`)
    .run((names: string[], flags: GlobalFlags) => inspectObjects(noun, names, flags));
  stored
    .subcommand(`rm <${noun}...>`, `Remove ${noun}s`)
    .examples(`skein ${noun} rm motd`)
    .run((names: string[], flags: GlobalFlags) => remove(noun, names, flags));
}

interface Source {
  readonly name: string;
  readonly file: string;
}

async function create(noun: Noun, { name, file }: Source, flags: CreateFlags): Promise<void> {
  const what = `create ${noun} ${name}`;
  const data = readData(file, BYTES_MAX[noun], what);
  const api = await connectApi(flags, what);
  const body = {
    Name: name,
    Labels: parseAssignments(flags.label ?? []),
    Data: data.toString("base64"),
    ...(flags.templateDriver === undefined ? {} : { Templating: { Name: flags.templateDriver } }),
  };
  const created = await callRoute(api, `POST /${noun}s/create`, what, { body });
  if (flags.json === true) printJson({ id: created.ID, name });
  else print(created.ID);
}

/** Writes at the version that was read, so one of two concurrent updates is refused. */
async function update(noun: Noun, { name, file }: Source, flags: GlobalFlags): Promise<void> {
  const what = `update ${noun} ${name}`;
  const data = readData(file, BYTES_MAX[noun], what);
  const api = await connectApi(flags, what);
  const { ID: id, Spec, Version } = await callRoute(api, `GET /${noun}s/{id}`, what, { id: name });
  const body = { Name: Spec.Name, Labels: Spec.Labels, Data: data.toString("base64") };
  const query = { version: String(Version.Index) };
  await callApi(api, { method: "POST", path: `/${noun}s/${id}/update`, query, body }, what);
  if (flags.json === true) printJson({ id, name });
  else print(name);
}

function readData(file: string, bytesMax: number, what: string): Buffer {
  const data = readBoundedFile(file, bytesMax);
  if (data.ok) return data.value;
  const remedy = data.code === "EFBIG" ? "\nStore it in a file on the nodes instead." : "";
  throw new CommandError(`Cannot ${what}: ${data.error}${remedy}`);
}

async function listAll(noun: Noun, flags: ListFlags): Promise<void> {
  const what = `list ${noun}s`;
  const api = await connectApi(flags, what);
  const query = buildFilterQuery(flags.filter ?? [], what);
  const found = await callRoute(api, `GET /${noun}s`, what, { query });
  const sorted = [...found].sort((a, b) => compareNames(a.Spec.Name, b.Spec.Name));
  if (flags.json === true) return printJson(sorted);
  if (flags.quiet === true) return sorted.forEach((row) => print(row.ID));
  const ago = (time: string): string => `${formatAge(Date.now() - Date.parse(time))} ago`;
  const rows = sorted.map((row) => [
    row.ID.slice(0, 12),
    row.Spec.Name,
    ago(row.CreatedAt),
    ago(row.UpdatedAt),
  ]);
  printTable(["ID", "NAME", "CREATED", "UPDATED"], rows);
}

function remove(noun: Noun, names: readonly string[], flags: GlobalFlags): Promise<void> {
  return removeObjects({ noun, path: createPathBuilder(`/${noun}s`) }, names, flags);
}

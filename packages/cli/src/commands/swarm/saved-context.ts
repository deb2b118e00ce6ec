/** `skein context add`, `use` and `show`: the contexts that are saved on this machine. */
import { dirname, join } from "node:path";
import {
  type ClientContext,
  findClientContext,
  findContextsDirectory,
  getContextName,
  isSshContext,
  readClientContexts,
  readCurrentContextName,
  removeClientContext,
  writeClientContext,
  writeCurrentContextName,
} from "../../api/contexts.ts";
import { connectRemote, toRemoteApi } from "../../api/remote.ts";
import type { SkeinCommand } from "../shared/command.ts";
import {
  CommandError,
  type GlobalFlags,
  getSelectedContextName,
  isDefaultContextName,
  orFail,
  print,
  printJson,
  printNotice,
  printTable,
  printText,
} from "../shared/target.ts";

const CONTEXT_NAME = /^[a-zA-Z0-9][\w.+-]{0,62}$/;

export function addSavedContextCommands(context: SkeinCommand): void {
  context
    .subcommand("add <name> <url...>", "Save the SSH addresses of a cluster's managers")
    .option("--use", "Also make it the current context")
    .examples("skein context add prod ssh://root@10.0.0.1 ssh://root@10.0.0.2 --use")
    .run(add);
  context
    .subcommand("use <name>", "Set the context that commands connect to")
    .examples("skein context use prod", "skein context use default")
    .run(use);
  context
    .subcommand("show", "Print the name of the current context")
    .examples("skein context show")
    .run((flags: GlobalFlags) => {
      const name = getSelectedContextName(flags) ?? "default";
      return flags.json === true ? printJson({ name }) : print(name);
    });
}

async function add(
  name: string,
  hosts: readonly string[],
  flags: GlobalFlags & { readonly use?: boolean },
): Promise<void> {
  const what = `add context ${name}`;
  if (!CONTEXT_NAME.test(name) || name === "default") {
    throw new CommandError(
      `Cannot ${what}: invalid name\nUse letters, digits and _.+-, and a name other than default.`,
    );
  }
  const saved = findClientContext(name);
  if (saved !== undefined && !isSshContext(saved)) {
    throw new CommandError(`Cannot ${what}: a certificate has this name\nChoose another name.`);
  }
  const context = { name, hosts, directory: join(orFail(findContextsDirectory(), what), name) };
  if (!isSshContext(context)) {
    throw new CommandError(
      `Cannot ${what}: ${hosts[0]} does not start with ssh://\nFor TCP, use skein context create.`,
    );
  }
  orFail(await connectRemote(orFail(toRemoteApi(context), what), printNotice), what);
  writeClientContext(context);
  if (flags.use === true) use(name, flags);
  else if (flags.json === true) printJson(context);
  else printText(`Added context ${name}.\nRun: skein context use ${name}`);
}

function use(name: string, flags: GlobalFlags): void {
  const what = `use context ${name}`;
  const isDefault = isDefaultContextName(name);
  if (!isDefault && findClientContext(name) === undefined) {
    throw new CommandError(`Cannot ${what}: context not found\nRun: skein context ls --local`);
  }
  writeCurrentContextName(orFail(findContextsDirectory(), what), isDefault ? undefined : name);
  if (flags.json === true) printJson({ name });
  else print(`The current context is ${name}.`);
  const override = ["SKEIN_HOST", "SKEIN_CONTEXT"].find((variable) => process.env[variable]);
  if (override === undefined) return;
  printNotice(`${override} overrides the context in this shell.\nRun: unset ${override}`);
}

export function listSavedContexts(flags: GlobalFlags): void {
  const selected = getSelectedContextName(flags);
  const contexts = readClientContexts().map((context) => ({
    name: getContextName(context),
    current: getContextName(context) === selected,
    hosts: context.hosts.map((host) => (isSshContext(context) ? host : `tcp://${host}`)),
  }));
  if (flags.json === true) return printJson(contexts);
  const rows = contexts.map(({ name, current, hosts }) => [
    current ? `${name} *` : name,
    hosts.join(", "),
  ]);
  printTable(["NAME", "ADDRESSES"], rows);
}

export function deleteSavedContext(context: ClientContext): void {
  removeClientContext(context);
  if (readCurrentContextName() !== getContextName(context)) return;
  writeCurrentContextName(dirname(context.directory), undefined);
}

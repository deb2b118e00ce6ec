/** `skein alert …` manages the webhooks that receive the cluster's problems. */
import { ALERT_FORMATS, isWebhookName, parseWebhookRequest } from "@skein/common/model/alert";
import { Argument } from "commander";
import { readTextFile } from "../../read-text.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseDurationFlag } from "../shared/flag-parsers.ts";
import { createPathBuilder, removeObjects } from "../shared/remove.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printTable,
} from "../shared/target.ts";

interface AddFlags extends GlobalFlags {
  readonly name?: string;
  readonly format?: string;
  readonly delay?: number;
}

export function addAlertCommands(program: SkeinCommand): void {
  const alert = program.command("alert").description("Send problems to webhooks");
  alert
    .subcommand("add", "Add a webhook that receives alerts")
    .addArgument(new Argument("<url>", "URL of the webhook, or - to read it from standard input"))
    .option("--name <name>", "Name of the webhook (default: its format, or webhook)")
    .option(
      "--format <format>",
      `Message format: ${ALERT_FORMATS.join(", ")} (default: detected from the URL)`,
    )
    .option("--delay <duration>", "How long a problem must last (default: 15s)", parseDurationFlag)
    .examples(
      "skein alert add https://hooks.slack.com/services/T000/B000/XXXX",
      "skein alert add --name phone --format ntfy - < url.txt",
    )
    .run(add);
  alert.subcommand("ls", "List webhooks").examples("skein alert ls").run(list);
  alert
    .subcommand("test", "Send a test message")
    .addArgument(new Argument("[name...]", "Name of the webhook (default: all)"))
    .examples("skein alert test")
    .run(test);
  alert
    .subcommand("rm", "Remove webhooks")
    .addArgument(new Argument("<name...>", "Name of the webhook"))
    .examples("skein alert rm slack")
    .run((names: string[], flags: GlobalFlags) => {
      checkNames(names, "remove the webhook");
      const path = createPathBuilder("/skein/v1/alerts");
      return removeObjects({ noun: "webhook", path }, names, flags);
    });
}

async function add(argument: string, flags: AddFlags): Promise<void> {
  const what = "add the webhook";
  const { name, format, delay } = flags;
  const settings = parseWebhookRequest({
    url: argument === "-" ? orFail(readTextFile("-"), what).trim() : argument,
    ...(name !== undefined && { name }),
    ...(format !== undefined && { format }),
    ...(delay !== undefined && { delayMs: delay }),
  });
  if (!settings.ok) {
    throw new CommandError(`Cannot ${what}: ${settings.error}\nRun: skein alert add --help`);
  }
  const api = await connectApi(flags, what);
  const added = await callRoute(api, "POST /skein/v1/alerts", what, { body: settings.value });
  if (flags.json === true) return printJson(added);
  print(`Added webhook ${added.name} (format: ${added.format}).`);
  print(`To try it, run: skein alert test ${added.name}`);
}

async function list(flags: GlobalFlags): Promise<void> {
  const what = "list webhooks";
  const webhooks = await callRoute(await connectApi(flags, what), "GET /skein/v1/alerts", what);
  if (flags.json === true) return printJson(webhooks);
  const rows = webhooks.map(({ name, format, delayMs, firing, error = "" }) => [
    name,
    format,
    `${delayMs / 1000}s`,
    String(firing.length),
    error,
  ]);
  printTable(["NAME", "FORMAT", "DELAY", "FIRING", "ERROR"], rows);
}

async function test(given: readonly string[], flags: GlobalFlags): Promise<void> {
  const what = "send a test message";
  checkNames(given, what);
  const api = await connectApi(flags, what);
  const all = given.length > 0 ? [] : await callRoute(api, "GET /skein/v1/alerts", what);
  const names = [...given, ...all.map(({ name }) => name)];
  if (names.length === 0) {
    throw new CommandError(`Cannot ${what}: there is no webhook\nRun: skein alert add URL`);
  }
  const results: { readonly name: string; readonly error?: string }[] = [];
  for (const id of names) {
    const result = await callRoute(api, "POST /skein/v1/alerts/{id}/test", what, { id });
    results.push({ name: id, ...result });
    if (result.error === undefined && flags.json !== true) print(`${id}: delivered`);
  }
  if (flags.json === true) printJson(results);
  const errors = results.flatMap(({ name, error }) =>
    error === undefined ? [] : `Cannot ${what} to ${name}: ${error}`,
  );
  if (errors.length === 0) return;
  const remedy = "Check the URL, and that the managers can reach it.";
  throw new CommandError([...errors, remedy].join("\n"));
}

/** A URL that is given in place of a name must not reach the audit log. */
function checkNames(names: readonly string[], what: string): void {
  if (names.every(isWebhookName)) return;
  throw new CommandError(`Cannot ${what}: that is not the name of a webhook\nRun: skein alert ls`);
}

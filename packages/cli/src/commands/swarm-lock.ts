/** `skein swarm unlock-key`, `store-key` and `unlock`: the keys that encrypt managers' data. */
import { createInterface } from "node:readline/promises";
import type { Command } from "commander";
import type { ApiClient } from "../api/client.ts";
import { ask, call, client } from "./calls.ts";
import type { GlobalOptions } from "./context.ts";
import { CommandError, print, printJson } from "./context.ts";
import { examples } from "./help.ts";

type KeyFlags = GlobalOptions & { readonly rotate?: boolean; readonly quiet?: boolean };

export function addLock(swarm: Command): void {
  swarm
    .command("unlock-key")
    .description("Show or rotate the unlock key")
    .option("--rotate", "Generate a new key. An offline manager needs the old key one more time")
    .option("-q, --quiet", "Print only the key")
    .addHelpText("after", examples("skein swarm unlock-key"))
    .action((_flags: unknown, command: Command) => unlockKey(command.optsWithGlobals<KeyFlags>()));
  swarm
    .command("store-key")
    .description("Rotate the key that encrypts secrets in the Raft log")
    .option("--rotate", "Generate a new key and delete the old one")
    .addHelpText("after", examples("skein swarm store-key --rotate"))
    .action((_flags: unknown, command: Command) => storeKey(command.optsWithGlobals<KeyFlags>()));
  swarm
    .command("unlock")
    .description("Unlock this manager with a key from standard input")
    .addHelpText("after", examples("skein swarm unlock < unlock-key.txt"))
    .action((_flags: unknown, command: Command) =>
      unlock(command.optsWithGlobals<GlobalOptions>()),
    );
}

async function storeKey(flags: KeyFlags): Promise<void> {
  const what = "replace the store key";
  if (flags.rotate !== true) throw new CommandError(`Cannot ${what}: say so: --rotate`);
  const api = await client(flags, what);
  const made = await ask(api, "POST /skein/v1/store-key", what);
  if (flags.json === true) return printJson(made);
  print(`Store key ${made.id} is in force; secrets are encrypted anew.`);
}

export async function printUnlockKey(api: ApiClient): Promise<void> {
  print("Managers need this key after a restart of their machine. Keep it outside the cluster:\n");
  print(`    ${await keyOf(api)}\n`);
  print("    skein swarm unlock");
}

async function keyOf(api: ApiClient): Promise<string> {
  const what = "show the unlock key";
  const { UnlockKey: key } = await ask(api, "GET /swarm/unlockkey", what);
  if (key !== "") return key;
  throw new CommandError(`Cannot ${what}: there is none: skein swarm update --autolock true`);
}

async function unlockKey(flags: KeyFlags): Promise<void> {
  const what = "rotate the unlock key";
  const api = await client(flags, what);
  if (flags.rotate === true) {
    await keyOf(api);
    const swarm = await ask(api, "GET /swarm", what);
    const version = String(swarm.Version.Index);
    const query = { version, rotateManagerUnlockKey: "true" };
    await call(api, { method: "POST", path: "/swarm/update", query, body: swarm.Spec }, what);
  }
  if (flags.json === true) return printJson({ unlockKey: await keyOf(api) });
  if (flags.quiet === true) return print(await keyOf(api));
  await printUnlockKey(api);
}

async function unlock(flags: GlobalOptions): Promise<void> {
  const what = "unlock the manager";
  const api = await client(flags, what);
  const lines = createInterface({ input: process.stdin, terminal: false });
  if (process.stdin.isTTY) process.stderr.write("Unlock key: ");
  const { value } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  const body = { UnlockKey: String(value ?? "").trim() };
  await call(api, { method: "POST", path: "/swarm/unlock", body }, what);
  print("The manager is unlocked.");
}

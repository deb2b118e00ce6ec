/** `skein swarm unlock-key`, `store-key` and `unlock`: the keys that encrypt managers' data. */

import { fstatSync } from "node:fs";
import type { ApiClient } from "../../api/client.ts";
import { readTextFile } from "../../read-text.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callApi, callRoute, connectAnyNode, connectApi } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printText,
} from "../shared/target.ts";

/** The longest line that is read as an unlock key, which has about 50 characters. */
const KEY_LINE_LENGTH_MAX = 4096;

type KeyFlags = GlobalFlags & { readonly rotate?: boolean; readonly quiet?: boolean };

export function addLockCommands(swarm: SkeinCommand): void {
  swarm
    .subcommand("unlock-key", "Show or rotate the unlock key")
    .option("--rotate", "Generate a new key. An offline manager needs the old key one more time")
    .option("-q, --quiet", "Print only the key")
    .examples("skein swarm unlock-key")
    .run(unlockKey);
  swarm
    .subcommand("store-key", "Rotate the key that encrypts secrets in the Raft log")
    .option("--rotate", "Generate a new key and delete the old one")
    .examples("skein swarm store-key --rotate")
    .run(storeKey);
  swarm
    .subcommand("unlock", "Unlock this manager with a key from standard input")
    .examples("skein swarm unlock < unlock-key.txt")
    .run(unlock);
}

async function storeKey(flags: KeyFlags): Promise<void> {
  const what = "rotate the store key";
  if (flags.rotate !== true) throw new CommandError(`Cannot ${what}: --rotate is required`);
  const api = await connectApi(flags, what);
  const rotated = await callRoute(api, "POST /skein/v1/store-key", what);
  if (flags.json === true) return printJson(rotated);
  print(`Store key ${rotated.id} is now active. Secrets are being re-encrypted.`);
}

export async function printUnlockKey(api: ApiClient): Promise<void> {
  printText(
    "Managers need this key after a restart of their machine. Keep it outside the cluster:\n",
  );
  printText(`    ${await fetchUnlockKey(api)}\n`);
  print("    skein swarm unlock");
}

async function fetchUnlockKey(api: ApiClient): Promise<string> {
  const what = "show the unlock key";
  const { UnlockKey: key } = await callRoute(api, "GET /swarm/unlockkey", what);
  if (key !== "") return key;
  throw new CommandError(
    `Cannot ${what}: autolock is off\nRun: skein swarm update --autolock true`,
  );
}

async function unlockKey(flags: KeyFlags): Promise<void> {
  const what = "rotate the unlock key";
  const api = await connectApi(flags, what);
  if (flags.rotate === true) {
    await fetchUnlockKey(api);
    const swarm = await callRoute(api, "GET /swarm", what);
    const version = String(swarm.Version.Index);
    const query = { version, rotateManagerUnlockKey: "true" };
    await callApi(api, { method: "POST", path: "/swarm/update", query, body: swarm.Spec }, what);
  }
  if (flags.json === true) return printJson({ unlockKey: await fetchUnlockKey(api) });
  if (flags.quiet === true) return print(await fetchUnlockKey(api));
  await printUnlockKey(api);
}

async function unlock(flags: GlobalFlags): Promise<void> {
  const what = "unlock the manager";
  const api = await connectAnyNode(flags, what);
  const body = { UnlockKey: (await readKeyLine(what)).trim() };
  await callApi(api, { method: "POST", path: "/swarm/unlock", body }, what);
  print("The manager is unlocked.");
}

/** Only a file is read to its end. A user may also type into a pipe, as with `ssh HOST COMMAND`. */
async function readKeyLine(what: string): Promise<string> {
  if (fstatSync(0).isFile()) return orFail(readTextFile("-"), what).split("\n", 1)[0] ?? "";

  if (process.stdin.isTTY) process.stderr.write("Unlock key: ");
  let typed = "";
  for await (const chunk of process.stdin.setEncoding("utf8")) {
    typed += chunk;
    if (/[\r\n]/.test(typed)) break;
    if (typed.length <= KEY_LINE_LENGTH_MAX) continue;
    const cause = `the line is longer than ${KEY_LINE_LENGTH_MAX} characters`;
    throw new CommandError(
      `Cannot ${what}: ${cause}\nGive the key that skein swarm unlock-key printed.`,
    );
  }
  return typed.split(/[\r\n]/, 1)[0] ?? "";
}

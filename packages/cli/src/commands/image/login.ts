/** `skein login` and `skein logout`. A password is never an argument, which others can read. */

import { decodeText } from "@skein/common/decode-text";
import { errorMessage } from "@skein/common/error-message";
import { parseImageReference } from "@skein/common/image/reference";
import { NO_REGISTRY_SETTINGS } from "@skein/common/model/image";
import { checkRegistryLogin } from "@skein/common/system/image/registry";
import { type RegistryLogin, toRegistryHost } from "@skein/common/system/image/registry-login";
import { readBoundedFile } from "../../read-text.ts";
import { LoginStore } from "../../registry/login-store.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { promptLine } from "../shared/confirm.ts";
import { toCommandError } from "../shared/requests.ts";
import type { GlobalFlags } from "../shared/target.ts";
import { CommandError, print, printJson, printNotice, tryConnectApi } from "../shared/target.ts";
import { promptHidden } from "../swarm/passphrase.ts";

/** The longest password. Cloud registries use tokens and key files of a few kilobytes. */
const PASSWORD_BYTES_MAX = 8192;

interface LoginFlags extends GlobalFlags {
  readonly username?: string;
  readonly passwordStdin?: boolean;
}

export function addLoginCommands(program: SkeinCommand): void {
  program
    .subcommand("login", "Log in to a registry")
    .argument("[registry]", "Registry host (default: Docker Hub)")
    .option("-u, --username <name>", "User name")
    .option("--password-stdin", "Read the password from standard input")
    .examples("skein login ghcr.io", "skein login -u ada --password-stdin ghcr.io < token.txt")
    .run((address: string | undefined, flags: LoginFlags) =>
      run("log in to", address, flags, logIn),
    );
  program
    .subcommand("logout", "Log out of a registry")
    .argument("[registry]", "Registry host (default: Docker Hub)")
    .examples("skein logout ghcr.io")
    .run((address: string | undefined, flags: LoginFlags) =>
      run("log out of", address, flags, logOut),
    );
}

async function run(
  verb: string,
  address: string | undefined,
  flags: LoginFlags,
  action: (registry: string, flags: LoginFlags) => void | Promise<void>,
): Promise<void> {
  const registry = toRegistryHost(address ?? "");
  // The address is not repeated, because it may be a URL with a password.
  if (parseImageReference(`${registry}/image`)?.registry !== registry)
    throw new CommandError(`Cannot ${verb} the registry: expected a host, such as ghcr.io`);
  try {
    await action(registry, flags);
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw new CommandError(`Cannot ${verb} ${registry}: ${errorMessage(error)}`);
  }
}

async function logIn(registry: string, flags: LoginFlags): Promise<void> {
  const { path } = new LoginStore();
  const { username, password } = await readCredentials(flags);
  if (username === "" || username.includes(":"))
    throw new Error("the user name is empty or contains a colon");
  if (password === "") throw new Error("the password is empty");
  const login = { username, password, identitytoken: "", registrytoken: "" };
  await check({ ...login, serveraddress: registry }, flags);
  // The file is read again, because it may have changed during the prompts.
  const helper = new LoginStore().save(registry, username, password);
  if (helper === undefined)
    printNotice(`The password is stored unencrypted in ${path}. Set credsStore to use a keychain.`);
  if (flags.json === true) printJson({ registry, username, store: helper ?? path });
  else print("Login Succeeded");
}

async function readCredentials({ username, passwordStdin }: LoginFlags) {
  if (passwordStdin === true) {
    if (username === undefined) throw new Error("--password-stdin requires --username");
    const bytes = readBoundedFile("-", PASSWORD_BYTES_MAX);
    const text = bytes.ok ? decodeText(bytes.value) : bytes;
    if (!text.ok) throw new Error(`standard input ${text.error.replace(/^- /, "")}`);
    return { username, password: text.value.replace(/\r?\n$/, "") };
  }
  if (!process.stdin.isTTY)
    throw new Error("there is no terminal to prompt on\nUse --username and --password-stdin.");
  return {
    username: username ?? (await promptLine("Username: ")),
    password: await promptHidden("Password: "),
  };
}

/** The cluster checks the login, with its registry settings. Without one, this machine does. */
async function check(login: RegistryLogin, flags: LoginFlags): Promise<void> {
  const api = await tryConnectApi(flags);
  const request = { method: "POST", path: "/auth", body: login, timeoutMs: 0 } as const;
  const response = api.ok ? await api.value.call(request) : undefined;
  if (response?.ok) return;
  if (response !== undefined && response.error.status !== 0)
    throw toCommandError(response.error, `log in to ${login.serveraddress}`);
  await checkRegistryLogin(login, { settings: NO_REGISTRY_SETTINGS });
}

function logOut(registry: string, flags: LoginFlags): void {
  const removed = new LoginStore().remove(registry);
  if (flags.json === true) printJson({ registry, removed });
  else print(removed ? `Removed the login for ${registry}` : `Not logged in to ${registry}`);
}

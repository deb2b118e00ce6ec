/**
 * Stores this user's contexts: the addresses of remote clusters. Each is a directory. For TCP it
 * also has the files that Docker's clients expect in DOCKER_CERT_PATH.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import { decodeText } from "@skein/common/decode-text";
import { errorMessage } from "@skein/common/error-message";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeWith, shortText, strings } from "@skein/common/schema";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import * as v from "valibot";
import { findHomeDirectory } from "./home.ts";

/** A TCP address of the API, with the TLS credentials for it. */
export interface TcpEndpoint {
  readonly host: string;
  readonly port: number;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

const contextSchema = v.object({ name: shortText, hosts: strings });

export interface ClientContext {
  readonly name: string;
  /** Addresses of the nodes that serve the API, such as "10.0.0.1:2376" or "ssh://a". */
  readonly hosts: readonly string[];
  readonly directory: string;
}

export type ClientCertFiles = Readonly<Record<"ca" | "cert" | "key", string>>;

type Environment = Readonly<Record<string, string | undefined>>;

/** `$XDG_CONFIG_HOME/skein/contexts`, else `~/.config/skein/contexts`. */
export function findContextsDirectory(env: Environment = process.env): Result<string, string> {
  const base = env["XDG_CONFIG_HOME"];
  if (base !== undefined && isAbsolute(base)) return ok(join(base, "skein", "contexts"));
  const home = findHomeDirectory(env["HOME"]);
  if (home !== undefined) return ok(join(home, ".config", "skein", "contexts"));
  return fail("HOME is not set and this user has no home directory\nSet XDG_CONFIG_HOME.");
}

export function isSshContext({ hosts }: ClientContext): boolean {
  return hosts[0]?.startsWith("ssh://") === true;
}

export function writeClientContext(context: ClientContext, files?: ClientCertFiles): void {
  const { directory, name, hosts } = context;
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  for (const [kind, pem] of Object.entries(files ?? {})) {
    writeFileSync(join(directory, `${kind}.pem`), pem, { mode: 0o600, flush: true });
  }
  replaceFile(join(directory, "context.json"), `${JSON.stringify({ name, hosts })}\n`);
}

export function removeClientContext({ directory }: Pick<ClientContext, "directory">): void {
  rmSync(directory, { recursive: true, force: true });
}

/** The name that `skein context use` selected. Its context may have been deleted since. */
export function readCurrentContextName(): string | undefined {
  const root = findContextsDirectory();
  try {
    return (root.ok && readFileSync(getCurrentFile(root.value), "utf8").trim()) || undefined;
  } catch {
    return undefined;
  }
}

export function writeCurrentContextName(root: string, name: string | undefined): void {
  if (name === undefined) rmSync(getCurrentFile(root), { force: true });
  else writeFileSync(getCurrentFile(root), `${name}\n`);
}

function getCurrentFile(root: string): string {
  return join(dirname(root), "current-context");
}

export function findClientContext(name: string): ClientContext | undefined {
  return readClientContexts().find((context) => getContextName(context) === name);
}

/** The directory's name. A user may rename it, to keep the "laptop" contexts of two clusters. */
export function getContextName({ directory }: ClientContext): string {
  return basename(directory);
}

export function readClientContexts(): readonly ClientContext[] {
  const root = findContextsDirectory();
  if (!root.ok) return [];
  return listNames(root.value).flatMap((name) => readContext(join(root.value, name)) ?? []);
}

/**
 * Returns endpoints for `host` ("10.0.0.1:2376") and for the other nodes of its context. The
 * credentials come from the directory `given`, or else from the context that lists `host`.
 */
export function loadTlsEndpoints(host: string, given = ""): Result<TcpEndpoint[], string> {
  const known = readClientContexts().find(({ hosts }) => hosts.includes(host));
  const directory = given === "" ? known?.directory : given;
  if (directory === undefined) {
    const remedy = "Create one on a manager: skein context create NAME";
    return fail(`no client certificate found for tcp://${host}\n${remedy}`);
  }
  const others = (readContext(directory)?.hosts ?? []).filter((other) => other !== host);
  try {
    const read = (kind: string): string => readPemFile(join(directory, `${kind}.pem`));
    const files = { ca: read("ca"), cert: read("cert"), key: read("key") };
    return ok([host, ...others].map((address) => ({ ...splitHost(address), ...files })));
  } catch (error) {
    return fail(`failed to read the client certificate for tcp://${host}: ${errorMessage(error)}`);
  }
}

function readPemFile(path: string): string {
  const text = decodeText(readFileSync(path));
  if (!text.ok) throw new Error(`${path} ${text.error}`);
  return text.value;
}

function splitHost(host: string): Pick<TcpEndpoint, "host" | "port"> {
  const at = host.lastIndexOf(":");
  return { host: host.slice(0, at).replace(/^\[|\]$/g, ""), port: Number(host.slice(at + 1)) };
}

function readContext(directory: string): ClientContext | undefined {
  try {
    const text = readFileSync(join(directory, "context.json"), "utf8");
    const context = decodeWith(contextSchema, JSON.parse(text));
    return context.ok ? { ...context.value, directory } : undefined;
  } catch {
    return undefined;
  }
}

function listNames(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

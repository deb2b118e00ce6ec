/**
 * Gives secrets to a task as variables. The label `skein.secret-env.NAME` holds the name of one of
 * the service's secrets, or a URL with such names in braces.
 *
 * Invariants:
 *   V1. No error quotes a secret. None quotes the label's text either, since a user may have put
 *       the value there by mistake.
 */
import { percentEncode } from "../percent-encode.ts";
import { fail, ok, type Result } from "../result.ts";
import type { Labels } from "./labels/row.ts";
import { SECRET_ENV_BYTES_MAX, SECRET_VARIABLE_BYTES_MAX } from "./limits.ts";
import type { TaskFile } from "./secret.ts";
import type { ProcessSpec } from "./service.ts";
import { STACK_LABEL } from "./stack.ts";
import { isShellIdentifier, isSystemVariable } from "./system-variables.ts";

export const SECRET_ENV_PREFIX = "skein.secret-env.";

/** Bounds the name that an error shows. */
const NAME_LENGTH_MAX = 255;
/** Secrets that an error lists. */
const LISTED_SECRETS_MAX = 10;

const URL_START = /^[a-z][\w+.:-]{0,63}:\/\//i;
const PLACEHOLDER = /\{([^{}]+)\}/g;
const USE_FILE = "Let the app read the secret's file instead.";

type SecretFile = Pick<TaskFile, "id" | "name" | "target">;

export interface SecretVariable {
  readonly name: string;
  /** The secrets in a URL are percent-encoded. */
  readonly isUrl: boolean;
  readonly parts: readonly (string | SecretFile)[];
}

export function hasSecretEnv(labels: Labels): boolean {
  return Object.keys(labels).some((label) => label.startsWith(SECRET_ENV_PREFIX));
}

/** Returns the labels with other names for their secrets. */
export function renameSecretsInEnv(labels: Labels, rename: (name: string) => string): Labels {
  const renameIn = (text: string): string =>
    URL_START.test(text)
      ? text.replaceAll(PLACEHOLDER, (_all, name: string) => `{${rename(name)}}`)
      : rename(text);
  return Object.fromEntries(
    Object.entries(labels).map(([label, text]) => [
      label,
      label.startsWith(SECRET_ENV_PREFIX) ? renameIn(text) : text,
    ]),
  );
}

/** Reads the labels, and checks all that does not depend on the secrets' values. */
export function readSecretVariables({
  labels,
  env,
  files = [],
}: Pick<ProcessSpec, "labels" | "env" | "files">): Result<readonly SecretVariable[], string> {
  if (!hasSecretEnv(labels)) return ok([]);
  const plain = new Set(env.map((line) => line.replace(/=.*/s, "")));
  const secrets = files.filter(({ kind }) => kind === "secret");
  const byName = indexSecrets(secrets, labels[STACK_LABEL]);

  const variables: SecretVariable[] = [];
  for (const [label, text] of Object.entries(labels)) {
    if (!label.startsWith(SECRET_ENV_PREFIX)) continue;
    const name = label.slice(SECRET_ENV_PREFIX.length);
    const error = checkName(name, plain);
    if (error !== undefined) return fail(error);

    const isUrl = URL_START.test(text);
    const parts = isUrl ? splitUrl(text) : ok(["", text]);
    if (!parts.ok) return fail(`label ${label} ${parts.error}`);
    const found = parts.value.map((part, at) => (at % 2 === 0 ? part : byName.get(part)));
    if (found.includes(undefined)) return fail(describeUnknownSecret(label, secrets));
    variables.push({ name, isUrl, parts: found.flatMap((part) => part || []) });
  }
  return ok(variables);
}

/** A secret is known by its target, else by its name, else by its name without the stack's. */
export function indexSecrets<File extends Pick<TaskFile, "name" | "target">>(
  secrets: readonly File[],
  stack: string | undefined,
): ReadonlyMap<string, File> {
  const prefix = `${stack}_`;
  const own = stack === undefined ? [] : secrets.filter(({ name }) => name.startsWith(prefix));
  return new Map([
    ...own.map((file) => [file.name.slice(prefix.length), file] as const),
    ...secrets.map((file) => [file.name, file] as const),
    ...secrets.map((file) => [file.target, file] as const),
  ]);
}

function checkName(name: string, plain: ReadonlySet<string>): string | undefined {
  const label = SECRET_ENV_PREFIX + name;
  if (!isShellIdentifier(name) || name.length > NAME_LENGTH_MAX) {
    const shown = JSON.stringify(label.slice(0, NAME_LENGTH_MAX));
    return (
      `label ${shown} does not end in a variable's name\n` +
      `Use up to ${NAME_LENGTH_MAX} letters, digits and underscores, and begin with no digit.`
    );
  }
  if (isSystemVariable(name))
    return `label ${label} sets a variable of Skein or of the system\nChoose another name.`;
  if (!plain.has(name)) return undefined;
  return (
    `variable ${name} is set both by the label ${label} and in the service's environment\n` +
    `Remove it from environment and env_file, or use --env-rm ${name}.`
  );
}

/** Text and names of secrets alternate in the result. */
function splitUrl(url: string): Result<readonly string[], string> {
  const parts = url.split(PLACEHOLDER);
  const hasStrayText = parts.some((part) => /[{}\0]/.test(part));
  if (parts.length > 1 && !hasStrayText) return ok(parts);
  const problem = hasStrayText ? "an unmatched brace or a NUL" : "no secret";
  return fail(
    `has a URL with ${problem}\n` +
      "Write the secret's name in braces, as in postgres://app:{db_password}@db/app.",
  );
}

function describeUnknownSecret(label: string, secrets: readonly SecretFile[]): string {
  const problem = `label ${label} names a secret that the service does not have`;
  const add = "the secret to the service, under secrets or with --secret.";
  if (secrets.length === 0) return `${problem}\nAdd ${add}`;
  const known = secrets.slice(0, LISTED_SECRETS_MAX).map(({ target }) => target);
  return `${problem}\nName one that it has (${known.join(", ")}), or add ${add}`;
}

/** Fills in the secrets. `read` returns the contents of one. */
export function buildSecretEnv(
  variables: readonly SecretVariable[],
  read: (secret: SecretFile) => Uint8Array,
): Result<Readonly<Record<string, string>>, string> {
  const texts = new Map<string, Result<string, string>>();
  const readText = (secret: SecretFile): Result<string, string> => {
    const text = texts.get(secret.target) ?? decodeSecret(read(secret));
    texts.set(secret.target, text);
    return text;
  };

  const env = new Map<string, string>();
  let totalBytes = 0;
  for (const variable of variables) {
    const value = buildValue(variable, readText);
    if (!value.ok) return value;
    totalBytes += Buffer.byteLength(`${variable.name}=${value.value}\0`);
    if (totalBytes > SECRET_ENV_BYTES_MAX) {
      const limit = `${SECRET_ENV_BYTES_MAX / 2 ** 20} MiB`;
      return fail(`the variables from secrets exceed ${limit} together\n${USE_FILE}`);
    }
    env.set(variable.name, value.value);
  }
  return ok(Object.fromEntries(env));
}

function buildValue(
  { name, isUrl, parts }: SecretVariable,
  readText: (secret: SecretFile) => Result<string, string>,
): Result<string, string> {
  const fillIn = (secret: SecretFile): Result<string, string> => {
    const text = readText(secret);
    if (!text.ok) return fail(`variable ${name} cannot hold secret ${secret.name}: ${text.error}`);
    return isUrl ? ok(percentEncode(text.value)) : text;
  };

  let value = "";
  let bytes = `${name}=\0`.length;
  for (const part of parts) {
    const added = typeof part === "string" ? ok(part) : fillIn(part);
    if (!added.ok) return added;
    bytes += Buffer.byteLength(added.value);
    if (bytes > SECRET_VARIABLE_BYTES_MAX) {
      const limit = `${SECRET_VARIABLE_BYTES_MAX / 1024} KiB`;
      return fail(`variable ${name} exceeds the kernel's limit of ${limit}\n${USE_FILE}`);
    }
    value += added.value;
  }
  return ok(value);
}

/** Drops a byte order mark and the final line breaks, which editors and `echo` add. */
function decodeSecret(data: Uint8Array): Result<string, string> {
  const remedy = "Save it as UTF-8 text. If it is binary, let the app read the secret's file.";
  if (data.includes(0)) return fail(`it has a NUL byte\n${remedy}`);
  let end = data.length;
  while (data[end - 1] === 0x0a || data[end - 1] === 0x0d) end -= 1;
  try {
    return ok(new TextDecoder("utf-8", { fatal: true }).decode(data.subarray(0, end)));
  } catch {
    return fail(`it is not valid UTF-8\n${remedy}`);
  }
}

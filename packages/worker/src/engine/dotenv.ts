/**
 * Gives a task the variables of the `.env` in its directory, as Foreman does. The node reads the
 * file, so its values enter no spec.
 */
import { promises as fs } from "node:fs";
import { join } from "node:path";
import { decodeText } from "@skein/common/decode-text";
import type { RunSpec } from "./engine.ts";

type Variables = Readonly<Record<string, string>>;

/** Linux passes no more than this to a program, and the file is read into memory. */
const DOTENV_BYTES_MAX = 2 * 1024 * 1024;

/** Unlike Compose, Foreman knows no `export`, no `$NAME` and no comment after a value. */
export function parseForemanEnv(text: string): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  for (const line of text.split(/\r?\n/)) {
    const [, name, value] = /^(\w+)=([^\0]*)$/.exec(line) ?? [];
    if (name !== undefined && value !== undefined) values.set(name, unquote(value));
  }
  return values;
}

function unquote(value: string): string {
  const [, quote, inner = value] = /^(['"])(.*)\1$/s.exec(value) ?? [];
  return quote === '"' ? inner.replaceAll("\\n", "\n").replace(/\\(.)/g, "$1") : inner;
}

/** Returns the variables to add to the task's. A missing file has none. */
export async function loadDotenv({ dotenv, directory = "/", env }: RunSpec): Promise<Variables> {
  if (dotenv === undefined) return {};
  const path = join(directory, ".env");
  const stats = await fs.stat(path).catch(() => undefined);
  if (!stats?.isFile()) return {};
  if (stats.size > DOTENV_BYTES_MAX) throw new Error(`${path} is too large for an environment`);

  const bytes = await fs.readFile(path);
  const text = decodeText(bytes);
  // `skein run` refuses such a file. A service that is stored with one must still start.
  const values = parseForemanEnv(text.ok ? text.value : bytes.toString("utf8"));
  const isFixed = (name: string): boolean =>
    dotenv.fixed.includes(name) || (name.startsWith("SKEIN_") && name in env);
  const added = new Map([...values].filter(([name]) => !isFixed(name)));
  // The task's own options load the script that moves its listeners.
  if (added.has("NODE_OPTIONS"))
    added.set("NODE_OPTIONS", `${added.get("NODE_OPTIONS")} ${env["NODE_OPTIONS"] ?? ""}`.trim());
  return Object.fromEntries(added);
}

/** Docker's `config.json`. No error quotes the file, because it holds passwords. */
import * as fs from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import * as v from "valibot";
import { readTextFile } from "../read-text.ts";

const text = v.nullish(v.string());
const entrySchema = v.looseObject({
  /** "user:password" in base64. */
  auth: text,
  username: text,
  password: text,
  identitytoken: text,
  registrytoken: text,
});
export type DockerAuthEntry = v.InferOutput<typeof entrySchema>;

const configSchema = v.looseObject({
  auths: v.nullish(v.record(v.string(), v.nullable(entrySchema))),
  credsStore: text,
  credHelpers: v.nullish(v.record(v.string(), text)),
});
export type DockerConfig = v.InferOutput<typeof configSchema>;

export function getDockerConfigPath(environment: NodeJS.ProcessEnv): string {
  return join(environment["DOCKER_CONFIG"] || join(homedir(), ".docker"), "config.json");
}

/** A missing or empty file has no settings. Throws if the file is unreadable. */
export function readDockerConfig(path: string): DockerConfig {
  if (!fs.existsSync(path)) return {};
  const content = readTextFile(path);
  if (!content.ok) throw new Error(content.error);
  return parseDockerConfig(content.value, path);
}

/** `source` names the file or variable in errors. */
export function parseDockerConfig(json: string, source: string): DockerConfig {
  let value: unknown;
  try {
    value = JSON.parse(json.trim() || "{}") ?? {};
  } catch {
    throw new Error(`${source} is not valid JSON`);
  }
  // The value itself is returned, so that its keys keep their order when it is written again.
  if (!Array.isArray(value) && v.is(configSchema, value)) return value;
  throw new Error(`${source} has an invalid auths, credsStore or credHelpers`);
}

/** Writes with mode 0600. A symbolic link stays one, and the file keeps its owner under sudo. */
export function writeDockerConfig(path: string, config: DockerConfig): void {
  fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const target = followLink(path);
  const old = fs.statSync(target, { throwIfNoEntry: false });
  replaceFile(target, `${JSON.stringify(config, null, "\t")}\n`, `${target}.${process.pid}`);
  if (old !== undefined && process.getuid?.() === 0) fs.chownSync(target, old.uid, old.gid);
}

function followLink(path: string): string {
  if (fs.existsSync(path)) return fs.realpathSync(path);
  const isDangling = fs.lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  return isDangling ? resolve(dirname(path), fs.readlinkSync(path)) : path;
}

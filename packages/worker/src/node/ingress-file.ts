/** The cluster's ingress settings as last received. They apply until the node reaches a leader. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "@skein/common/io/log";
import { type IngressSettings, ingressSettingsSchema } from "@skein/common/model/ingress-settings";
import { decodeJson } from "@skein/common/schema";
import { saveFile } from "@skein/common/system/fs/background-writes";

export const INGRESS_FILE = "ingress.json";

export function readIngressFile(stateDir: string): IngressSettings | undefined {
  const path = join(stateDir, INGRESS_FILE);
  if (!existsSync(path)) return undefined;
  return decodeJson(ingressSettingsSchema, readFileSync(path, "utf8"));
}

export function writeIngressFile(
  stateDir: string,
  settings: IngressSettings | undefined,
  log: Log,
): void {
  saveFile(join(stateDir, INGRESS_FILE), settings && `${JSON.stringify(settings)}\n`, log);
}

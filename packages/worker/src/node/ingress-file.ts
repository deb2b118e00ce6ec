/** The cluster's ingress settings as last received. They apply until the node reaches a leader. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Log } from "@skein/common/io/log";
import { type IngressSettings, ingressSettingsSchema } from "@skein/common/model/ingress-settings";
import { decodeJson } from "@skein/common/schema";
import { replaceFile } from "@skein/common/system/fs/replace-file";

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
  const path = join(stateDir, INGRESS_FILE);
  try {
    if (settings === undefined) rmSync(path, { force: true });
    else if (!isDeepStrictEqual(settings, readIngressFile(stateDir))) {
      replaceFile(path, `${JSON.stringify(settings)}\n`);
    }
  } catch (error) {
    log.write("warn", "cannot save the ingress settings", { error });
  }
}

/** Advice about the node that is installed on this machine. */
import { existsSync } from "node:fs";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import { shellQuote } from "../output/text.ts";
import { getSupervisorFiles, isSystemWideInstall } from "./paths.ts";

export function suggestInstalledNode({ socket }: InstallSettings): string {
  const host = shellQuote(`unix://${socket}`);
  return `To use the node that is installed on this machine, run: export SKEIN_HOST=${host}`;
}

export function suggestNodeStart(installation: Installation): string {
  if (installation.settings()?.unit !== undefined) {
    return `Run: systemctl ${isSystemWideInstall() ? "" : "--user "}start skein`;
  }
  // An old installation lacks the script.
  const { script } = getSupervisorFiles(installation);
  return `Run: ${existsSync(script) ? shellQuote(script) : "skein install"}`;
}

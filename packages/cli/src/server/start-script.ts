/** Generates the start script of an installed node. */

import { dirname } from "node:path";
import { NODE_THREAD_POOL } from "@skein/common/limits";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import { BOOT_ID_FILE, INSTALLATION_ENV_VARIABLE } from "@skein/common/system/install/installation";
import { WORKER_BUNDLE_PATH } from "@skein/common/system/install/program-package";
import { shellQuote } from "../output/text.ts";

export function renderStartScript(installation: Installation, settings: InstallSettings): string {
  const options = [
    ["--state-dir", settings.dataDir],
    ["--api-socket", settings.socket],
    ["--ready-file", installation.readyFile],
    ["--keep-tasks", ...settings.options],
  ].flat();
  const args = options.map(shellQuote).join(" ");
  return `#!/bin/sh
# Written by skein install. Run it at boot, and again whenever it ends.
export ${INSTALLATION_ENV_VARIABLE}=${shellQuote(installation.directory)}
export PATH="$PATH":${shellQuote(dirname(process.execPath))}
export UV_THREADPOOL_SIZE=${NODE_THREAD_POOL.UV_THREADPOOL_SIZE}
echo $$ >${shellQuote(installation.pidFile)}
mkdir -p -m 711 ${shellQuote(dirname(settings.socket))}
version="$${INSTALLATION_ENV_VARIABLE}/trial-$(cat ${BOOT_ID_FILE})"
[ -e "$version" ] || version="$${INSTALLATION_ENV_VARIABLE}/current"
exec ${shellQuote(process.execPath)} -- "$version/${WORKER_BUNDLE_PATH}" ${args}
`;
}

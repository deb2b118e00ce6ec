/** Grants `nobody` subordinate ids in a mount namespace, leaving the machine's /etc unchanged. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { NOBODY } from "../../kernel/rootless.ts";
import { asUser } from "../../support/machine.ts";

/** Returns a command prefix. If the grant fails, skips the given test, or throws without one. */
export function grantIds(directory: string, context?: Mocha.Context): readonly string[] {
  if (context !== undefined) needRoot(context);
  const file = join(directory, "ids");
  writeFileSync(file, `${NOBODY}:900000:65536\n`);
  const script = 'mount --bind "$0" /etc/subuid && mount --bind "$0" /etc/subgid && exec "$@"';
  const options = ["--mount", "sh", "-c", script, file];
  const probe = [...options, ...asUser(NOBODY, "/"), "unshare", "--map-auto", "true"];
  const { status, stderr } = spawnSync("unshare", probe);
  if (status === 0) return ["unshare", ...options];

  const reason = `it needs subordinate ids (Debian: uidmap): ${stderr}`.trim();
  if (context !== undefined) skip(context, reason);
  throw new Error(reason);
}

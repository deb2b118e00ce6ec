/** Helpers for testing the rootless plane, which gives tasks their own networks without root. */

import { spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { IS_CLOSED } from "../support/closed-clone.ts";
import { asUser } from "../support/machine.ts";

/** The uid that rootless nodes run as. The tests themselves need root. */
export const NOBODY = 65534;
const PLANE_PROGRAM = fileURLToPath(
  new URL("../../packages/worker/dist/skein-plane.mjs", import.meta.url),
);

/** Why ordinary users cannot use the rootless plane on this machine. Empty if they can. */
export function whyNotRootless(): string {
  if (IS_CLOSED) return "this clone is open to root alone";
  const probe = [process.execPath, PLANE_PROGRAM, "probe", "rootless"];
  const [program = "", ...args] = [...asUser(NOBODY, tmpdir()), ...probe];
  return spawnSync(program, args, { encoding: "utf8" }).stdout.trim();
}

/** The test needs root too, to become such a user. */
export function needRootless(context: Mocha.Context): void {
  needRoot(context);
  const problem = whyNotRootless();
  if (problem !== "") skip(context, problem);
}

/** The example test of the library, from the installed package: it has valid types, and passes. */
import { copyFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { NewUser } from "./new-user.ts";

export async function runLibraryExample(stranger: NewUser): Promise<string> {
  const { folder, program } = stranger;
  const copy = (from: string, to: string): void =>
    copyFileSync(join(folder, program, "examples/leader", from), join(folder, to));
  copy("app.mjs", "app.mjs");
  copy("app.test.mjs", "plain.test.mjs");
  copy("app.test.mjs", "typed.test.mts");
  await stranger.ok("node", [
    resolve("node_modules/typescript/bin/tsc"),
    ..."--ignoreConfig --noEmit --strict --module nodenext --types node,mocha --typeRoots".split(
      " ",
    ),
    resolve("node_modules/@types"),
    "typed.test.mts",
  ]);
  const mocha = resolve("node_modules/mocha/bin/mocha.js");
  const output = await stranger.ok("node", [mocha, "plain.test.mjs"]);
  const passed = /1 passing.*/.exec(output);
  if (passed === null) throw new Error(`one test should have passed: ${output}`);
  return passed[0];
}

/**
 * `npm run check` runs what a commit has to pass, in about a minute: format, lint, types, style,
 * and the tests of every changed package. `npm run check -- main` covers all changes since `main`,
 * for a whole branch. It changes no file.
 */
import { spawnSync } from "node:child_process";
import { SUITES } from "./suites.ts";

const REMEDIES: Readonly<Record<string, string>> = { format: "npm run format" };
const MOCHA = ["node_modules/mocha/bin/mocha.js", "--reporter", "dot"];

const since = process.argv[2] ?? "HEAD";
const failed: string[] = [];
for (const { name, command } of SUITES) if (command !== undefined) step(name, command);
for (const directory of changedPackages()) {
  const tests = git("ls-files", "-co", "--exclude-standard", `:(glob)${directory}/**/*.test.ts`);
  if (tests.length === 0) continue;
  step(`tests of ${directory}`, [process.execPath, ...MOCHA, ...tests]);
}
if (failed.length > 0) console.log(`\nfailed: ${failed.join(", ")}`);
process.exitCode = failed.length === 0 ? 0 : 1;

function step(name: string, [program = "", ...args]: readonly string[]): void {
  const startedAt = Date.now();
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: "utf8" });
  const seconds = ((Date.now() - startedAt) / 1000).toFixed(0);
  console.log(`${status === 0 ? "ok    " : "FAILED"} ${name} (${seconds} s)`);
  if (status === 0) return;
  failed.push(name);
  process.stdout.write(`${stdout}${stderr}`);
  const remedy = REMEDIES[name];
  if (remedy !== undefined) console.log(`try: ${remedy}`);
}

/** Packages with changed or new files. Their dependents are left to `npm test`. */
function changedPackages(): readonly string[] {
  const files = [
    ...git("diff", "--name-only", since),
    ...git("ls-files", "-o", "--exclude-standard"),
  ];
  const directories = files.flatMap(
    (file) => file.match(/^(packages\/[^/]+|scripts)\//)?.[1] ?? [],
  );
  return [...new Set(directories)].sort();
}

function git(...args: readonly string[]): readonly string[] {
  const { status, stdout, stderr } = spawnSync("git", args, { encoding: "utf8" });
  if (status !== 0) throw new Error(`Cannot find the changes since ${since}: ${stderr.trim()}`);
  return stdout.split("\n").filter((line) => line !== "");
}

/**
 * `npm run release` runs the long tier, then writes the package's tarball, its checksums and notes
 * to `dist/release`. It publishes nothing.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildReleaseNotes } from "./release/notes.ts";

const DIRECTORY = "dist/release";

if (run("git", ["status", "--porcelain"]) !== "") {
  console.error("Cannot make a release: files are not committed: see git status");
  process.exit(1);
}
const env = { ...process.env, SKEIN_TEST_STRICT: "1", SKEIN_TEST_STRICT_RETRIES: "1" };
if (spawnSync("npm", ["run", "test:long"], { stdio: "inherit", env }).status !== 0) {
  console.error(
    "Cannot make a release: tests of the long tier failed, were skipped or needed a retry: see above",
  );
  process.exit(1);
}
rmSync(DIRECTORY, { recursive: true, force: true });
mkdirSync(DIRECTORY, { recursive: true });
const tarball = run("npm", [
  "pack",
  "--silent",
  "--ignore-scripts",
  "--pack-destination",
  DIRECTORY,
]);
const { version } = JSON.parse(readFileSync("package.json", "utf8"));
const tag = run("git", ["tag", "--merged", "HEAD", "--sort=-creatordate"]).split("\n")[0] ?? "";
const range = tag === "" ? "HEAD" : `${tag}..HEAD`;
const subjects = run("git", ["log", "--reverse", "--format=%s", range]).split("\n");
writeFileSync(join(DIRECTORY, "NOTES.md"), buildReleaseNotes({ version, tag, subjects }));
const digest = createHash("sha256")
  .update(readFileSync(join(DIRECTORY, tarball)))
  .digest("hex");
writeFileSync(join(DIRECTORY, "SHA256SUMS"), `${digest}  ${tarball}\n`);
console.log(`${DIRECTORY}: ${tarball}, SHA256SUMS, NOTES.md (${subjects.length} commits)`);

function run(program: string, args: readonly string[]): string {
  return execFileSync(program, args, { encoding: "utf8", maxBuffer: 64 * 1024 * 1024 }).trim();
}

// Takes a fresh `git clone` to a running command. It installs dependencies if the lockfile changed
// and builds if a source changed. It then runs the command in this same process, so exit code,
// signals and standard streams need no forwarding. It runs before any dependency is installed, so
// it uses only built-in modules and is not TypeScript.
//
//   node -- scripts/bootstrap.mjs cli <args…>              the skein command
//   node -- scripts/bootstrap.mjs build                    only install and build
//   node -- scripts/bootstrap.mjs run <script.ts> <args…>  a TypeScript script of this repository
import "../packages/cli/bin/node-version.cjs";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import { leaveNpm } from "../packages/cli/bin/start.cjs";

const ROOT = realpathSync(resolve(dirname(fileURLToPath(import.meta.url)), ".."));
const LOCKFILE = join(ROOT, "package-lock.json");
const INSTALL_STAMP = join(ROOT, "node_modules", ".skein-stamp.json");
const BUILD_STAMP = join(ROOT, "dist", "build-stamp.json");
const CLI = join(ROOT, "packages", "cli", "dist", "skein.mjs");
const LOCK_POLL_MS = 100;
const INTERRUPTED = 130;

await main(process.argv.slice(2));

async function main([mode, ...args]) {
  if (mode === "build") return prepare();
  if (mode === "cli") {
    await prepare();
    return runCli(args);
  }
  if (mode === "run" && args.length > 0) {
    await prepare();
    return runScript(args);
  }
  fail("usage: bootstrap.mjs cli <args…> | build | run <script.ts> <args…>");
}

async function runCli(args) {
  if (!existsSync(CLI)) fail(`Cannot run skein: ${CLI} was not built`);
  goWhereTheUserStands();
  process.argv = [process.argv[0], CLI, ...args];
  await import(pathToFileURL(CLI).href);
}

/**
 * Returns to the directory from which the user called npm, which runs scripts in the package's
 * root. Only does so if npm ran this very script, since child processes inherit INIT_CWD too.
 */
function goWhereTheUserStands() {
  const { INIT_CWD, npm_lifecycle_script: script = "" } = process.env;
  const byNpm = /bootstrap\.[cm]js cli/.test(script) && process.cwd() === ROOT;
  if (!byNpm) return;
  if (INIT_CWD !== undefined && existsSync(INIT_CWD)) process.chdir(INIT_CWD);
  leaveNpm();
}

async function runScript([script, ...args]) {
  process.chdir(ROOT);
  const path = resolve(ROOT, script);
  if (!existsSync(path)) fail(`Cannot run ${script}: no such file in ${ROOT}`);
  const { register } = await import(importable("tsx", "esm/api"));
  register();
  process.argv = [process.argv[0], path, ...args];
  await import(pathToFileURL(path).href);
}

/** Installs and builds whatever is out of date. Takes no lock if nothing is. */
async function prepare() {
  if (isInstalled() && isBuilt()) return;
  const release = await takeLock();
  try {
    if (!isInstalled()) await install();
    if (!isBuilt()) buildAll();
  } finally {
    release();
  }
}

function isInstalled() {
  if (!hasNested()) return false;
  const wanted = installKey();
  if (readJson(INSTALL_STAMP)?.key === wanted) return true;
  if (existsSync(INSTALL_STAMP) || !matchesLockfile()) return false;
  writeStamp(INSTALL_STAMP, { key: wanted });
  return true;
}

/**
 * Whether the dependencies that npm nests inside our packages are present. Without them, another
 * version from the root would be loaded silently.
 */
function hasNested() {
  const wanted = Object.keys(readJson(LOCKFILE)?.packages ?? {});
  const nested = wanted.filter((path) => /^packages\/[^/]+\/node_modules\//.test(path));
  return nested.every((path) => existsSync(join(ROOT, path)));
}

function installKey() {
  const lock = existsSync(LOCKFILE) ? readFileSync(LOCKFILE) : "";
  const abi = `${process.platform} ${process.arch} ${process.versions.modules}`;
  return createHash("sha256").update(lock).update(abi).digest("hex");
}

/** True when somebody ran npm by hand and everything the lockfile wants is there. */
function matchesLockfile() {
  const wanted = readJson(LOCKFILE)?.packages;
  const present = readJson(join(ROOT, "node_modules", ".package-lock.json"))?.packages;
  if (wanted === undefined || present === undefined) return false;
  return Object.entries(wanted).every(
    ([path, item]) =>
      !path.startsWith("node_modules/") ||
      item.optional === true ||
      item.link === true ||
      present[path]?.version === item.version,
  );
}

async function install() {
  say("installing dependencies (npm ci)");
  const result = await npm([]);
  if (result.status !== 0) {
    // A cache that cannot be written, or is broken, is no reason to fail: try with one of our own.
    const cache = mkdtempSync(join(tmpdir(), "skein-npm-cache-"));
    const second = await npm(["--cache", cache]);
    rmSync(cache, { recursive: true, force: true });
    if (second.status !== 0) {
      process.stderr.write(`${result.stdout ?? ""}${result.stderr ?? ""}`);
      fail(`Cannot install the dependencies: npm ci failed (${reason(second)})`, second.status);
    }
  }
  writeStamp(INSTALL_STAMP, { key: installKey() });
}

/**
 * After Ctrl-C, npm goes on for a while to undo its work. This process waits for it and keeps the
 * lock, or the next install would write into directories that are being removed.
 */
async function npm(more) {
  const interrupt = () => fail("skein: interrupted; run the command again to install", INTERRUPTED);
  process.on("SIGINT", interrupt);
  const result = spawnNpm(more);
  // The handler runs when the event loop next polls, which it does between these two turns.
  await nextTurn();
  await nextTurn();
  process.off("SIGINT", interrupt);
  return result;
}

function spawnNpm(more) {
  // `include=dev`: a NODE_ENV of production must not leave the build tools out.
  const args = ["ci", "--ignore-scripts", "--include=dev", "--no-audit", "--no-fund", ...more];
  const script = process.env.npm_execpath;
  const options = { cwd: ROOT, encoding: "utf8", maxBuffer: 64 * 1024 * 1024 };
  if (script !== undefined && /npm-cli\.[cm]?js$/.test(script)) {
    return spawnSync(process.execPath, [script, ...args], options);
  }
  return spawnSync("npm", args, { ...options, shell: process.platform === "win32" });
}

function isBuilt() {
  const stamp = readJson(BUILD_STAMP);
  if (stamp?.key !== buildKey()) return false;
  return stamp.bundles.every((path) => existsSync(join(ROOT, path)));
}

/** Hashes each source's path, size and time, which detects edits, removals and reverts. */
function buildKey() {
  const hash = createHash("sha256").update(installKey());
  const files = [
    "package.json",
    "scripts/build.ts",
    "scripts/build-scripts.ts",
    "scripts/build-page.ts",
  ];
  for (const name of listed("packages")) {
    files.push(join("packages", name, "package.json"), ...sources(join("packages", name, "src")));
  }
  for (const path of files.sort()) {
    const stat = statSync(join(ROOT, path), { throwIfNoEntry: false });
    if (stat !== undefined) hash.update(`${path} ${stat.size} ${stat.mtimeMs}\n`);
  }
  return hash.digest("hex");
}

function sources(directory) {
  return listed(directory).flatMap((name) => {
    const path = join(directory, name);
    if (/\.test\.ts$|(^|\.)testing(\.ts)?$/.test(name)) return [];
    return statSync(join(ROOT, path), { throwIfNoEntry: false })?.isDirectory()
      ? sources(path)
      : [path];
  });
}

function buildAll() {
  say("building");
  // Computed first, so that a source that changes during the build makes the result stale.
  const key = buildKey();
  const tsx = importable("tsx", ".");
  const result = spawnSync(process.execPath, ["--import", tsx, join(ROOT, "scripts", "build.ts")], {
    cwd: ROOT,
    encoding: "utf8",
  });
  process.stderr.write(`${result.stdout ?? ""}${result.stderr ?? ""}`);
  if (result.status !== 0) fail(`Cannot build: see above (${reason(result)})`, result.status);
  const bundles = listed("packages").flatMap((name) =>
    listed(join("packages", name, "dist"))
      .filter((file) => /\.[cm]js$/.test(file))
      .map((file) => join("packages", name, "dist", file)),
  );
  bundles.push("packages/cli/dist/page/index.html");
  writeStamp(BUILD_STAMP, { key, bundles });
}

/**
 * Allows one bootstrap at a time per checkout. The lock is an abstract socket, which the kernel
 * frees however its owner ends. Systems other than Linux have none, and may do the work twice.
 */
async function takeLock() {
  if (process.platform !== "linux") return () => undefined;
  const name = createHash("sha256").update(ROOT).digest("hex").slice(0, 32);
  const started = Date.now();
  let told = false;
  for (;;) {
    const server = await tryListen(`\0skein-bootstrap-${name}`);
    if (server !== undefined) return () => server.close();
    if (!told && Date.now() - started > 1000) {
      say("waiting for another process that prepares this checkout");
      told = true;
    }
    await new Promise((wake) => setTimeout(wake, LOCK_POLL_MS));
  }
}

function tryListen(path) {
  return new Promise((settle, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error) => {
      if (error.code === "EADDRINUSE") settle(undefined);
      else reject(error);
    });
    server.listen(path, () => settle(server));
  });
}

/** An entry of a package's export map, by path: the checkout need not be the working directory. */
function importable(name, entry) {
  const directory = join(ROOT, "node_modules", name);
  let target = readJson(join(directory, "package.json"))?.exports?.[
    entry === "." ? "." : `./${entry}`
  ];
  while (typeof target === "object" && target !== null) target = target.import ?? target.default;
  if (typeof target !== "string") fail(`Cannot find ${name}/${entry} in node_modules: run npm ci`);
  return pathToFileURL(join(directory, target)).href;
}

function listed(directory) {
  const path = join(ROOT, directory);
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() ? readdirSync(path).sort() : [];
}

function readJson(path) {
  try {
    return JSON.parse(readFileSync(path, "utf8"));
  } catch {
    return undefined;
  }
}

function writeStamp(path, value) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.${process.pid}`, `${JSON.stringify(value)}\n`);
  renameSync(`${path}.${process.pid}`, path);
}

function reason(result) {
  return (
    result.error?.message ?? (result.signal ? `signal ${result.signal}` : `exit ${result.status}`)
  );
}

function say(text) {
  process.stderr.write(`skein: ${text}\n`);
}

function fail(text, status = 1) {
  process.stderr.write(`${text}\n`);
  process.exit(status ?? 1);
}

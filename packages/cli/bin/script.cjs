// Runs a bundled program with V8's code cache. The bundles are scripts, because Node.js 20 accepts a
// code cache for nothing else. A program writes its own cache, so that it holds the functions that ran.
"use strict";

const fs = require("node:fs");
const { createRequire } = require("node:module");
const { basename, dirname, join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { Script } = require("node:vm");

/** A program that keeps running saves its cache after this long, when its startup is over. */
const SAVE_AFTER_MS = 4000;

/**
 * Returns the script's exports. Runs that execute different code should differ in `cacheName`.
 * The built-in modules in `lazyModules` are loaded when one of their properties is first read.
 */
function runScript(path, { cacheName = basename(path, ".cjs"), lazyModules = [] } = {}) {
  const script = compileScript(path, cacheName);
  const load = createScriptRequire(path, lazyModules);
  const loaded = { exports: {} };
  script.runInThisContext()(load, loaded, pathToFileURL(path).href);
  return loaded.exports;
}

/** A function of its own, so that the cache's buffer is garbage before the script runs. */
function compileScript(path, cacheName) {
  // The build escapes everything but ASCII, so the text needs no decoding.
  const source = fs.readFileSync(path, "latin1");
  // The first line holds the bundle's digest. V8 itself checks only its version, its flags and the
  // length of the source.
  const digest = source.slice(0, source.indexOf("\n"));
  const header = Buffer.from(`${digest} ${process.version} ${process.arch}\n`);
  const cachePath = join(dirname(path), "code-cache", cacheName);
  const cachedData = readCache(cachePath, header);
  const script = new Script(source, { filename: path, cachedData });
  if (script.cachedDataRejected !== false) saveCacheLater(cachePath, header, script);
  return script;
}

function createScriptRequire(path, lazyModules) {
  const load = createRequire(path);
  const resolve = (name) => {
    if (name.endsWith(".cjs")) return runScript(join(dirname(path), name));
    if (!lazyModules.includes(name)) return load(name);
    return new Proxy({}, { get: (_target, key) => load(name)[key] });
  };
  const modules = new Map();
  return (name) => {
    if (!modules.has(name)) modules.set(name, resolve(name));
    return modules.get(name);
  };
}

function readCache(path, header) {
  try {
    const cache = fs.readFileSync(path);
    const isCurrent = cache.subarray(0, header.length).equals(header);
    return isCurrent ? cache.subarray(header.length) : undefined;
  } catch {
    return undefined;
  }
}

function saveCacheLater(path, header, script) {
  const save = (exitCode = 0) => {
    clearTimeout(timer);
    process.off("beforeExit", save);
    // A read-only or full disk only makes the next start slower.
    if (exitCode === 0) writeCache(path, header, script).catch(() => undefined);
  };
  const timer = setTimeout(save, SAVE_AFTER_MS).unref();
  process.on("beforeExit", save);
}

async function writeCache(path, header, script) {
  const { mkdir, rename, rm, stat, writeFile } = fs.promises;
  // The cache is code, so only the program's owner writes it. Root's files would also keep a user
  // from deleting their own installation.
  if ((await stat(dirname(dirname(path)))).uid !== process.geteuid()) return;
  if (!fs.existsSync(dirname(path))) await mkdir(dirname(path), { mode: 0o755 });
  const temporary = `${path}.${process.pid}`;
  try {
    // V8 verifies no checksum, so the file must be on disk before it gets its name.
    await writeFile(temporary, [header, script.createCachedData()], { mode: 0o644, flush: true });
    await rename(temporary, path);
  } finally {
    await rm(temporary, { force: true });
  }
}

module.exports = { runScript };

// Runs the bundled command line.
"use strict";

const { join } = require("node:path");
const { runScript } = require("./script.cjs");

/** Nearly every command imports these, and few use them. `import * as` would find them empty. */
const LAZY_MODULES = [
  "node:child_process",
  "node:crypto",
  "node:fs/promises",
  "node:https",
  "node:os",
  "node:querystring",
  "node:tls",
  "node:zlib",
];
/** The commands in src/list-main.ts. */
const LIST_COMMAND = /^(status|(service )?(ls|ps)) /;

/** Each command has its own code cache. So have the background processes of `up` and `dashboard`. */
function runCommand() {
  const { script, cacheName } = selectScript(process.argv.slice(2));
  runScript(join(__dirname, "../dist", script), {
    cacheName: process.connected ? `${cacheName}-background` : cacheName,
    lazyModules: LAZY_MODULES,
  });
}

function selectScript(args) {
  const [first = "", second = ""] = skipGlobalOptions(args);
  if (!/^[a-z][a-z-]{0,30}$/.test(first)) return { script: "skein.cjs", cacheName: "help" };
  const isList = LIST_COMMAND.test(`${first} ${second.replaceAll(" ", "-")} `);
  if (!isList) return { script: "skein.cjs", cacheName: first };
  return { script: "skein-list.cjs", cacheName: `${first}-list` };
}

function skipGlobalOptions(args) {
  if (args[0] === "--json") return skipGlobalOptions(args.slice(1));
  const option = /^--(?:cluster|state-dir|host|context)(=|$)/.exec(args[0] ?? "");
  return option === null ? args : skipGlobalOptions(args.slice(option[1] === "=" ? 1 : 2));
}

module.exports = { runCommand, selectScript };

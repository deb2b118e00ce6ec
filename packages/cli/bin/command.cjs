// Runs the bundled command line.
"use strict";

const { join } = require("node:path");
const { runScript } = require("./script.cjs");

/** Nearly every command imports these, and few use them. `import * as` would find them empty. */
const LAZY_MODULES = ["node:child_process", "node:crypto", "node:https", "node:tls", "node:zlib"];

/** Each command has its own code cache. So have the background processes of `up` and `dashboard`. */
function runCommand() {
  const command = guessCommand(process.argv.slice(2));
  const cacheName = process.connected ? `${command}-background` : command;
  runScript(join(__dirname, "../dist/skein.cjs"), { cacheName, lazyModules: LAZY_MODULES });
}

/** Skips the global options and their values. A wrong guess only selects a less useful cache. */
function guessCommand([first = "", ...rest]) {
  if (!first.startsWith("--")) return /^[a-z][a-z-]{0,30}$/.test(first) ? first : "help";
  return guessCommand(first === "--json" || first.includes("=") ? rest : rest.slice(1));
}

module.exports = { runCommand };

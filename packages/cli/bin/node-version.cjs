// Comes before anything else, in JavaScript that every Node.js can read: an old one would only report a
// syntax error in a newer file, and not that it is too old.
"use strict";

var wanted = require("../../../package.json").engines.node.replace(">=", "");
var needs = wanted.split(".").map(Number);
var has = process.versions.node.split(".").map(Number);

if (has[0] < needs[0] || (has[0] === needs[0] && has[1] < needs[1])) {
  process.stderr.write(
    "Cannot run Skein: it needs Node.js " + wanted + " or newer, found " + process.version + "\n",
  );
  process.stderr.write("Get a newer one from https://nodejs.org/en/download\n");
  process.exit(1);
}

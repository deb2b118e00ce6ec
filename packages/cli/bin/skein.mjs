#!/bin/sh
":" //; exec node -- "$0" "$@"
// The same command under its old file name.
import { createRequire } from "node:module";

createRequire(import.meta.url)("./skein");

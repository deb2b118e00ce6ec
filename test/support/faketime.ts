/** libfaketime shifts the wall clock of single processes, and never the machine's. */
import { existsSync, readdirSync } from "node:fs";

export const FAKETIME_LIBRARY = readdirSync("/usr/lib")
  .map((name) => `/usr/lib/${name}/faketime/libfaketimeMT.so.1`)
  .find(existsSync);

/** `file` holds an offset such as `-3d`. A running process follows a change within a second. */
export function listFaketimeVariables(file: string): readonly string[] {
  return [
    `LD_PRELOAD=${FAKETIME_LIBRARY}`,
    `FAKETIME_TIMESTAMP_FILE=${file}`,
    "FAKETIME_CACHE_DURATION=1",
    "FAKETIME_DONT_FAKE_MONOTONIC=1",
    "NO_FAKE_STAT=1",
  ];
}

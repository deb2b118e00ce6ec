/**
 * PM2's file may be a program. It runs in a separate process with limits on time and output, so
 * that its printing, hanging or crashing cannot affect this command.
 */
import { execFile } from "node:child_process";
import { extname, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { fail, type Result } from "@skein/common/result";
import type { YamlTree } from "@skein/compose/tree";
import { COMPOSE_FILE_BYTES_MAX } from "../limits.ts";
import { readTextFile } from "../read-text.ts";
import { parseYamlTree } from "../stack/read-yaml.ts";
import { parseLooseJson } from "./loose-json.ts";

/** The timeout for running PM2's ecosystem file. A program that takes longer is hanging. */
const IMPORT_PROGRAM_MS = 60_000;
/** The CPU time for PM2's ecosystem file. A short wall-clock limit would fail on a busy machine. */
const IMPORT_CPU_SECONDS = 10;
/** The result goes to descriptor 3, because the file may print to stdout. */
const READER = `
import { writeSync } from "node:fs";
const read = await import(process.argv[1]);
writeSync(3, JSON.stringify(read.default ?? read) ?? "null");
process.exit(0);
`;

export function readPm2Ecosystem(path: string): Promise<Result<YamlTree, string>> {
  const read = READERS[extname(path).toLowerCase()];
  if (read === undefined) return runProgram(resolve(path));
  const text = readTextFile(path);
  return Promise.resolve(text.ok ? read(text.value) : text);
}

const READERS: Readonly<Record<string, typeof parseYamlTree>> = {
  ".json": parseLooseJson,
  ".json5": parseLooseJson,
  ".yml": parseYamlTree,
  ".yaml": parseYamlTree,
};

function runProgram(path: string): Promise<Result<YamlTree, string>> {
  return new Promise((settle) => {
    const run = `exec "$0" --input-type=module -e "$1" "$2"`;
    const command = `exec 3>&1 1>&2; ulimit -t ${IMPORT_CPU_SECONDS}; ${run}`;
    const args = ["-c", command, process.execPath, READER, pathToFileURL(path).href];
    const options = { timeout: IMPORT_PROGRAM_MS, maxBuffer: COMPOSE_FILE_BYTES_MAX };
    execFile("/bin/sh", args, { ...options, killSignal: "SIGKILL" }, (error, out, err) => {
      if (error?.killed === true) {
        return settle(fail(`${path} did not finish within ${IMPORT_PROGRAM_MS / 1000} s`));
      }
      if (error !== null) return settle(fail(`${path}: ${reasonIn(err) ?? error.message}`));
      settle(parseYamlTree(out));
    });
  });
}

/** Finds a line like "TypeError: …" in the stack trace that Node.js prints. */
function reasonIn(text: string): string | undefined {
  return text.split("\n").find((line) => /^\w*Error\b.*:/.test(line));
}

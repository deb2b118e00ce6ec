/** `skein incident save` puts what the nodes recorded into one file, for `skein replay`. */
import { createReadStream } from "node:fs";
import { writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import { createGunzip, gzip } from "node:zlib";
import { decodeIncident, type Incident } from "@skein/common/recording/incident";
import { INCIDENT_BYTES_MAX } from "@skein/common/recording/limits";
import { encode } from "@skein/common/wire/codec";
import type { SkeinCommand } from "../shared/command.ts";
import { parseDurationFlag } from "../shared/flag-parsers.ts";
import type { GlobalFlags } from "../shared/target.ts";
import { CommandError, orFail, print, printJson, printNotice } from "../shared/target.ts";
import { collectIncidentRecording, SAVE_INCIDENT_ACTION } from "./incident-gather.ts";

const LAST_MS = 2 * 60_000;

interface SaveFlags extends GlobalFlags {
  readonly last?: number;
}

export function addIncidentCommand(program: SkeinCommand): void {
  program
    .subcommand("incident", "Save node recordings for replay")
    .subcommand("save", "Save the recordings of all nodes to one file, without secrets")
    .argument("<file>", "Output file")
    .option("--last <duration>", "Length of time to save (default: 2m)", parseDurationFlag)
    .examples("skein incident save failover.incident", "skein incident save all.incident --last 5m")
    .run(save);
}

/** Commands that cause a failure end with this, if a person reads it. */
export function printIncidentHint(): void {
  if (process.stderr.isTTY) printNotice("To replay this later, run: skein incident save FILE");
}

async function save(file: string, flags: SaveFlags): Promise<void> {
  const incident = await collectIncidentRecording(flags, flags.last ?? LAST_MS);
  const { missing } = incident;
  const nodes = incident.nodes
    .filter(({ segments }) => segments.length > 0)
    .map(({ name }) => name);
  if (nodes.length === 0) {
    const remedy = "Check that SKEIN_RECORD is not off and that the nodes' disks are not full.";
    throw new CommandError(`Cannot ${SAVE_INCIDENT_ACTION}: ${missing[0]}\n${remedy}`);
  }
  const content = await packIncident(incident);
  await writeFile(file, content, { mode: 0o600 }).catch((error: Error) => {
    throw new CommandError(
      `Cannot ${SAVE_INCIDENT_ACTION}: ${error.message}\nChoose another file.`,
    );
  });
  if (flags.json === true) return printJson({ file, bytes: content.length, nodes, missing });
  const size = `${Math.ceil(content.length / 1000)} kB`;
  print(`Saved ${nodes.length} of ${incident.nodes.length} nodes in ${file} (${size}).`);
  for (const part of missing) print(`Missing: ${part}`);
  print(`To replay it, run: skein replay ${file}`);
}

export function packIncident(incident: Incident): Promise<Uint8Array> {
  return promisify(gzip)(encode(incident));
}

export async function readIncident(file: string): Promise<Incident> {
  const what = `replay ${file}`;
  const content = await unpackIncident(file).catch((error: NodeJS.ErrnoException) => {
    throw new CommandError(`Cannot ${what}: ${whyUnreadable(error)}`);
  });
  return orFail(decodeIncident(content), what);
}

/** Stops reading at the limit, or as soon as the file turns out to be something else. */
async function unpackIncident(file: string): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  const packed = createReadStream(file);
  const gunzip = createGunzip();
  try {
    for await (const part of packed.on("error", (error) => gunzip.destroy(error)).pipe(gunzip)) {
      bytes += part.length;
      if (bytes > INCIDENT_BYTES_MAX)
        throw new Error("the file is too large\nSave it with a shorter --last.");
      parts.push(part);
    }
  } finally {
    packed.destroy();
  }
  return Buffer.concat(parts);
}

function whyUnreadable({ code, message }: NodeJS.ErrnoException): string {
  if (message === "incorrect header check")
    return "not an incident file\nRun: skein incident save FILE";
  if (code?.startsWith("Z_"))
    return "the file is truncated or corrupt\nCopy it again in binary mode.";
  return message;
}

/**
 * The Raft members that a forced new cluster dropped. The log keeps only their ids. The file lies
 * beside the log, so that both are lost together.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { tryParseJson } from "../../json.ts";
import { type Decoded, decodeWith, shortText } from "../../schema.ts";
import { replaceFile } from "../fs/replace-file.ts";

const memberSchema = v.object({ id: shortText, nodeId: shortText, address: shortText });
type DroppedMember = Decoded<typeof memberSchema>;

const droppedPath = (stateDir: string): string => join(stateDir, "manager", "raft", "dropped.json");

export function readDroppedMembers(stateDir: string): readonly DroppedMember[] {
  const path = droppedPath(stateDir);
  const content = existsSync(path) && tryParseJson(readFileSync(path, "utf8"));
  const dropped = decodeWith(v.array(memberSchema), content);
  return dropped.ok ? dropped.value : [];
}

export function addDroppedMembers(stateDir: string, members: readonly DroppedMember[]): void {
  replaceFile(droppedPath(stateDir), JSON.stringify([...readDroppedMembers(stateDir), ...members]));
}

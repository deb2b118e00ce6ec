/**
 * Two files in the identity's directory: the machine that last ran the identity, and the mark of a
 * refused copy. An operator deletes the mark to let the copy take over.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeJson } from "@skein/common/schema";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { type NodeMachine, nodeMachineSchema } from "@skein/common/wire/identity-messages";

const recordPath = (stateDir: string): string => join(stateDir, "identity", "machine.json");

export function getRefusalPath(stateDir: string): string {
  return join(stateDir, "identity", "refused");
}

/** Undefined if the file is damaged, or missing as in the state of a release before 0.9.0. */
export function readMachineRecord(stateDir: string): NodeMachine | undefined {
  try {
    return decodeJson(nodeMachineSchema, readFileSync(recordPath(stateDir), "utf8"));
  } catch {
    return undefined;
  }
}

export function writeMachineRecord(stateDir: string, machine: NodeMachine): void {
  replaceFile(recordPath(stateDir), `${JSON.stringify(machine)}\n`);
}

export function isRefusedCopy(stateDir: string): boolean {
  return existsSync(getRefusalPath(stateDir));
}

/** The record then names the other machine, so that it is asked again before a takeover. */
export function markRefusedCopy(stateDir: string, usedAt: string): void {
  writeMachineRecord(stateDir, { hostKey: "", address: usedAt });
  replaceFile(getRefusalPath(stateDir), `This node's identity is in use at ${usedAt}.\n`);
}

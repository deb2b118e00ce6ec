import type { VolumeSet } from "@skein/common/model/volume-set";
import { expect } from "chai";
import { patchRow } from "../leader/volumes/sets/rows.ts";
import { type BackupStateInput, decideBackupState } from "./backup-state.ts";

const IDLE = { basis: "plan", startedAt: 0, failures: 0, verifiedAt: 1 };
const RUNNING = { ...IDLE, jobId: "job" };
const REQUESTED = { ...IDLE, isRequested: true } as const;
const FAULT = { at: 9, error: "a fault" };
const SAVED = { repository: "r", takenAt: 4, savedAt: 5, settings: "plan" };
const OTHER = { location: "l", repositoryId: "r", volumes: ["other"], bytes: 1 };
const FAILED = { offsiteFailure: { ...FAULT, settings: "plan" } };
const WRITTEN = { ...FAILED, writer: "shell" };
const RETRIED = { snapshotFailure: FAULT, captures: REQUESTED };
const IN_PLACE = { readsInPlace: true };
const SET: VolumeSet = {
  ...{ id: "set", version: 1, createdAt: 0, updatedAt: 0, epoch: 1 },
  ...{ volumes: ["data"], directories: [], slots: [], retired: [], backups: IDLE, offsite: SAVED },
};

type Change = Parameters<typeof patchRow<VolumeSet>>[1];
const CASES: Record<string, readonly [RegExp, Change, Partial<BackupStateInput>?]> = {
  "a writer blocks it": [/^uncovered shell writes/, WRITTEN, IN_PLACE],
  "a blocked one is retried": [/^uncovered/, { ...WRITTEN, backups: RUNNING }, IN_PLACE],
  "a blocked one is requested": [/^pending/, { ...WRITTEN, backups: REQUESTED }, IN_PLACE],
  "it is being sent": [/^pending/, { backups: RUNNING }, { deferral: "a move" }],
  "none was tried": [/^pending/, { backups: undefined }],
  "the plan has changed": [/^pending/, FAILED, { planId: "new" }],
  "it is due, but deferred": [/^waiting a move/, { backups: REQUESTED }, { deferral: "a move" }],
  "a standby is on its way": [/^pending/, WRITTEN],
  "a failed snapshot is due again": [/^pending/, RETRIED],
  "a failed snapshot is taken again": [/^pending/, { ...RETRIED, captures: RUNNING }],
  "it has failed": [/^failed a fault/, { ...FAILED, snapshotFailure: FAULT }],
  "it has failed from a standby": [/^failed a fault/, { ...WRITTEN, captures: IDLE }],
  "no snapshot can be taken": [/^failed .*older data/, RETRIED, { canCapture: false }],
  "it lacks the volume": [/^failed .*lacks it/, { offsite: { ...SAVED, stored: OTHER } }],
  "history was lost after it": [/^failed .*lacks it/, { offsiteLoss: FAULT }],
  "it has succeeded": [/^ok $/, {}],
  "it is only checked": [/^ok $/, { backups: { ...RUNNING, checksOnly: true } }],
  "it failed under another plan": [/^ok $/, { offsiteFailure: { ...FAULT, settings: "old" } }],
  "it has a warning": [/^ok a fault/, { backups: { ...IDLE, warning: FAULT } }],
};

describe("the state of a volume's backup", () => {
  const usual = { volume: "data", planId: "plan", readsInPlace: false, canCapture: true };
  for (const [name, [wanted, change, more]] of Object.entries(CASES)) {
    it(`if ${name}`, () => {
      const input = { ...usual, deferral: undefined, set: patchRow(SET, change), ...more };
      const { state, reason = "" } = decideBackupState(input);
      expect(`${state} ${reason}`).to.match(wanted);
    });
  }
});

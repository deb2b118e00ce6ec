/**
 * Runs an incident once from start to end. It compares every step with the recorded one, orders
 * the steps of all nodes, checks the invariants, and notes where something happened.
 */
import type { Incident, StoreHistory } from "@skein/common/recording/incident";
import { reachOf, startersOf } from "./machines.ts";
import type { OrderedStep, TimedStep } from "./order.ts";
import { orderSteps } from "./order.ts";
import type { Piece } from "./pieces.ts";
import { piecesOf } from "./pieces.ts";
import { RaftCheck } from "./raft-check.ts";
import { RaftRerun } from "./raft-rerun.ts";
import type { Landmark, StartRerun } from "./rerun.ts";
import { Cursor } from "./rerun.ts";
import type { StoreRun } from "./store-rerun.ts";
import { rerunStore } from "./store-rerun.ts";

export interface SurveyedStep extends TimedStep {
  readonly cursor: Cursor;
  /** Its place in the cursor's piece. */
  readonly index: number;
  landmarks: readonly Landmark[];
}

export interface Survey {
  readonly order: readonly OrderedStep<SurveyedStep>[];
  readonly store: StoreRun | undefined;
  /** What the incident does not hold, a sentence for each part. */
  readonly missing: readonly string[];
  /** Where this version does not do what was recorded. The rest of that piece is left out. */
  readonly differences: readonly string[];
}

export function surveyIncident(incident: Incident): Survey {
  const missing = [...incident.missing];
  const differences: string[] = [];
  const store = incident.store && surveyStore(incident.store, differences);
  const starters = startersOf(store?.history);
  const lanes = new Map<string, SurveyedStep[]>();
  for (const node of incident.nodes) {
    const { pieces, lacks } = piecesOf(node, reachOf(store?.history));
    missing.push(...lacks);
    for (const piece of pieces) {
      const key = `${node.id} ${piece.machine}`;
      const { steps, difference } = surveyPiece(piece, starters.get(piece.machine));
      lanes.set(key, (lanes.get(key) ?? []).concat(steps));
      if (difference === undefined) continue;
      const who = `the ${piece.machine} of ${piece.node}, recorded by Skein ${piece.version}`;
      differences.push(`${who}: ${difference}`);
    }
  }
  const order = orderSteps([...lanes.values()]);
  followRaft(order, store);
  return { order, store, missing, differences };
}

function surveyStore(history: StoreHistory, differences: string[]): StoreRun | undefined {
  const who = `the store, recorded by Skein ${history.version}`;
  try {
    const run = rerunStore(history);
    if (run.difference !== undefined) differences.push(`${who}: ${run.difference}`);
    return run;
  } catch (error) {
    differences.push(`${who}: it cannot be run: ${textOf(error)}`);
    return undefined;
  }
}

interface SurveyedPiece {
  readonly steps: readonly SurveyedStep[];
  readonly difference?: string;
}

function surveyPiece(piece: Piece, start: StartRerun | undefined): SurveyedPiece {
  if (start === undefined) return { steps: [], difference: "this version has no such machine" };
  const cursor = new Cursor(piece, start);
  try {
    cursor.at(0).view();
  } catch (error) {
    return { steps: [], difference: `its state cannot be read: ${textOf(error)}` };
  }
  const steps: SurveyedStep[] = [];
  for (const [index, [at, , , recorded]] of piece.steps.entries()) {
    const { outcome, landmarks, sent, received, lines } = cursor.step(index);
    if (outcome.length !== recorded.length || outcome.some((value, i) => value !== recorded[i])) {
      const what = lines()[0] ?? landmarks[0]?.text;
      return { steps, difference: `its step ${index + 1} ends otherwise (${what})` };
    }
    steps.push({ cursor, index, wall: at + piece.clock.offsetMs, landmarks, sent, received });
  }
  return { steps };
}

/** Checks Raft's invariants. A command's landmarks go to the step that applied it first. */
function followRaft(order: Survey["order"], store: StoreRun | undefined): void {
  const unseen = new Map(store?.commands.map((command) => [command.index, command]));
  const lastSteps = new Map(order.map(({ step }) => [step.cursor, step]));
  // After the first broken invariant, the others would only repeat it.
  let check: RaftCheck | undefined = new RaftCheck();
  for (const { step, isWitnessed } of order) {
    const { cursor, index } = step;
    if (cursor.piece.machine !== "raft") continue;
    const rerun = cursor.at(index);
    if (!(rerun instanceof RaftRerun)) continue;
    const found: Landmark[] = [];
    try {
      if (index === 0) check?.started(rerun.raft);
      cursor.at(index + 1);
      if (rerun.last !== undefined) check?.stepped(rerun.raft, rerun.last, isWitnessed);
      if (lastSteps.get(cursor) === step) check?.ended(rerun.raft);
    } catch (error) {
      found.push({ kind: "fault", text: `breaks an invariant: ${textOf(error)}` });
      check = undefined;
    }
    for (const effect of rerun.last?.effects ?? []) {
      for (const entry of effect.kind === "apply" ? effect.entries : []) {
        const command = unseen.get(entry.index);
        if (command?.term !== entry.term) continue;
        found.push(...command.landmarks);
        unseen.delete(entry.index);
      }
    }
    if (found.length > 0) step.landmarks = [...step.landmarks, ...found];
  }
  // A fault of the store counts even if no recorded step applied its command.
  const faults = [...unseen.values()].flatMap(({ index, landmarks }) =>
    landmarks
      .filter(({ kind }) => kind === "fault")
      .map(({ kind, text }) => ({ kind, text: `at entry ${index}, not recorded here: ${text}` })),
  );
  const first = order[0]?.step;
  if (first !== undefined) first.landmarks = [...first.landmarks, ...faults];
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

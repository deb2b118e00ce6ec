/** Finds the `skein.*` labels that are unknown, misplaced or invalid. */
import { countEdits } from "../../edit-distance.ts";
import { findZoneError } from "../../schedule.ts";
import { listRemovedSwitches, REMOVED_RENEWAL_LABEL } from "../removed-switches.ts";
import { findLabelRow, findLabelRowAt, findLabelZone, findValueError, LABEL_ROWS } from "./read.ts";
import type { LabelPlace, Labels } from "./row.ts";

/** Warnings about one set of labels. Each compares a name with the whole table. */
const LABEL_WARNINGS_MAX = 10;
/** Characters of a name that are compared and shown. */
const NAME_LENGTH_MAX = 64;

/**
 * A wrong name of these forms is an error, and any other a warning. They grow only by the exact
 * name of a new protection, because a spec that a release has accepted must still update.
 */
const REFUSED_NAMES: Partial<Record<LabelPlace, RegExp>> = {
  service: /^skein\.((update|placement|snapshot)\b|schedule|singleton|lb\.|http\.)/,
  container:
    /^skein\.(singleton|lb\.allow$|http\.((basic-auth|redirect|strip-prefix)$|response-header\.))/,
  cluster: /^skein\.(acme|ingress)\./,
};

/** The places where users set labels, and how. */
const PLACES: Partial<Record<LabelPlace, string>> = {
  service: "the service (--label, deploy.labels)",
  container: "the containers (--container-label, labels)",
  node: "a node (skein node update --label-add)",
  cluster: "the cluster",
};

export interface LabelFault {
  readonly problem: string;
  readonly remedy: string;
}

/** Why these labels cannot be stored, if they cannot. They have the stored form. */
export function findLabelError(labels: Labels, place: LabelPlace): string | undefined {
  for (const name of Object.keys(labels)) {
    const row = findLabelRowAt(name, place);
    const isRefused = row ? !row.isLenient : REFUSED_NAMES[place]?.test(name);
    if (!isRefused) continue;
    const error = row
      ? findUseError(name, labels[name])
      : formatLabelFault(explainName(name, place));
    if (error !== undefined) return error;
  }
  return undefined;
}

/** The labels that have no effect. */
export function listLabelFaults(
  labels: Labels | undefined,
  place: LabelPlace,
): readonly LabelFault[] {
  const faults: LabelFault[] = [];
  for (const [name, text] of Object.entries(labels ?? {})) {
    // An empty setting of the cluster is unset.
    if (!/^\s*skein\./i.test(name) || (place === "cluster" && text === "")) continue;
    const row = findLabelRowAt(name, place);
    const problem = row?.parse && findUseError(name, text);
    if (place === "cluster" && name === REMOVED_RENEWAL_LABEL) faults.push(...explainRemoved(text));
    else if (row === undefined) faults.push(explainName(name, place));
    else if (problem !== undefined) faults.push({ problem, remedy: "Correct it or remove it." });
    if (faults.length === LABEL_WARNINGS_MAX) break;
  }
  return faults;
}

/** A valid schedule may name a zone that this Node.js lacks. */
function findUseError(name: string, text = ""): string | undefined {
  const invalid = findValueError({ [name]: text }, name);
  if (invalid !== undefined) return invalid;
  const unknown = findZoneError(findLabelZone(name, text));
  return unknown && `label ${name} cannot be followed: ${unknown}`;
}

export function formatLabelFault({ problem, remedy }: LabelFault): string {
  return `${problem}. ${remedy}`;
}

/** Every update of the cluster's settings deletes the stored label. */
function explainRemoved(text: string): readonly LabelFault[] {
  return listRemovedSwitches({ clusterLabels: { [REMOVED_RENEWAL_LABEL]: text } }).map(
    ({ name }) => ({
      problem: `${name} was removed in 0.17.0, so the authority says when to renew`,
      remedy: "To delete the setting, run: skein swarm update",
    }),
  );
}

function explainName(name: string, place: LabelPlace): LabelFault {
  const shown = name.slice(0, NAME_LENGTH_MAX).replaceAll(/[^\x21-\x7e]/g, "?");
  const row = findLabelRow(name);
  const home = row && PLACES[row.on];
  if (home)
    return { problem: `label ${shown} has no effect on a ${place}`, remedy: `Set it on ${home}.` };
  const nearest = [...LABEL_ROWS]
    .filter(([, { on }]) => on in PLACES)
    .map(([known, { on }]) => {
      const start = known.endsWith(".") && on === place ? shown.slice(0, known.length) : shown;
      return { known, on, edits: countEdits(start.toLowerCase(), known) };
    })
    .reduce((best, next) => (next.edits < best.edits ? next : best));
  const where = nearest.on === place ? "" : `, on ${PLACES[nearest.on]}`;
  return {
    problem: `unknown label ${shown} has no effect`,
    remedy: `The nearest name is ${nearest.known.replace(/\.$/, ".NAME")}${where}.`,
  };
}

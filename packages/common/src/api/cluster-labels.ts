/** Merges the labels that a client sends for the cluster with the stored ones. */

import { findLabelError } from "../model/labels/check.ts";
import { readLabel, toStoredLabels } from "../model/labels/read.ts";
import type { Labels } from "../model/labels/row.ts";
import { listRemovedSwitches, REMOVED_RENEWAL_LABEL } from "../model/removed-switches.ts";
import { ok } from "../result.ts";
import { badRequest, type Checked, invalidArgument } from "./api-error.ts";

/**
 * Returns the labels to store. An omitted setting stays, because Docker's libraries send no labels
 * unless they are given some. An empty value removes it. Other labels are replaced, as in Swarm.
 */
export function mergeClusterLabels(current: Labels, sent: Labels = {}): Checked<Labels> {
  const isSetting = (name: string): boolean => name.startsWith("skein.");
  const [removed] = listRemovedSwitches({ clusterLabels: pickChangedLabels(current, sent) });
  if (removed !== undefined) return invalidArgument(`${removed.name} was removed in 0.17.0`);
  const merged = Object.entries({
    ...current,
    ...toStoredLabels(sent, "cluster"),
    [REMOVED_RENEWAL_LABEL]: "",
  });
  const labels = Object.fromEntries(
    merged.filter(([name, text]) => (isSetting(name) ? text !== "" : Object.hasOwn(sent, name))),
  );
  // An earlier release may have stored any text. That must not block other changes.
  for (const [name, text] of Object.entries(pickChangedLabels(current, labels))) {
    const error = findLabelError({ [name]: text }, "cluster");
    if (error === undefined) continue;
    // Clients know both error codes.
    return /^skein\.(acme|ingress)\./.test(name) ? invalidArgument(error) : badRequest(error);
  }
  if (!lacksProxies(labels) || lacksProxies(current)) return ok(labels);
  return invalidArgument(
    "--proxy-protocol needs --trusted-proxies: only those addresses may send the header",
  );
}

function pickChangedLabels(before: Labels, after: Labels): Labels {
  return Object.fromEntries(Object.entries(after).filter(([name, text]) => text !== before[name]));
}

function lacksProxies(labels: Labels): boolean {
  return (
    "skein.ingress.proxy-protocol" in labels && !readLabel(labels, "skein.ingress.trusted-proxies")
  );
}

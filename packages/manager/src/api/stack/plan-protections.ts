/**
 * Finds the protections that were added to a stack's service outside its file (K5). They are those
 * that the service has, and that neither the deployed file nor the new one has.
 */

import { findLabelRow, isLabelOn } from "@skein/common/model/labels/read";
import type { Labels } from "@skein/common/model/labels/row";
import { splitLabelList } from "@skein/common/model/labels/values";
import {
  formatAddressedPort,
  getPortNumbersKey,
  listOpenedPorts,
  parseAddressedPort,
  readPortNumbers,
} from "@skein/common/model/port-address";
import type { Service } from "@skein/common/model/service";
import { findStayReason, type StackRevision } from "@skein/common/model/stack";
import { escapeDollars } from "@skein/compose/interpolate";
import { getLoopbackAddress, splitPortAddresses } from "@skein/compose/ports";
import type { StackService } from "@skein/compose/service";
import { readComposeStack } from "@skein/compose/stack";
import { isDeepEqual } from "../../store/compare.ts";
import { serviceSpecToEngine } from "../engine/service.ts";
import { mapFileNames } from "./plan-file-labels.ts";
import type { StackFilePlan } from "./plan-files.ts";

export interface KeptProtection {
  readonly label: string;
  /** For a list, it includes the file's own entries. */
  readonly value: string;
  /** Where and how the file would say it. */
  readonly line: string;
  /** Why it cannot be merged with the file's value. */
  readonly conflict: string | undefined;
}

/** Revisions are immutable, so each is parsed once. */
const parsed = new WeakMap<StackRevision, readonly StackService[]>();

export interface ProtectionInput {
  readonly found: Service;
  readonly wanted: StackService;
  readonly revisions: readonly StackRevision[];
  readonly files: StackFilePlan["names"];
}

export function listKeptProtections(input: ProtectionInput): readonly KeptProtection[] {
  const current = readSetProtections(input.found);
  const file = readFileLabels(input.wanted);
  const kept = Object.keys(current).flatMap(
    (label) => mergeLabel(input, label, current, file) ?? [],
  );
  return kept.filter(({ label }) => {
    const { partOf } = findLabelRow(label) ?? {};
    return !partOf || isLabelOn(file, partOf) || kept.some((other) => other.label === partOf);
  });
}

/** As a client sent them. The stored labels also have what the API adds by itself. */
export function readSetProtections({ spec }: Service): Labels {
  const { Labels: sent = {} } = serviceSpecToEngine(spec, false);
  return Object.fromEntries(
    Object.entries(sent).filter(
      ([label]) => findLabelRow(label)?.protects && isLabelOn(sent, label),
    ),
  );
}

function mergeLabel(
  input: ProtectionInput,
  label: string,
  current: Labels,
  file: Labels,
): KeptProtection | undefined {
  const isPorts = label === "skein.placement.ports";
  const entries = listEntries(current, label);
  const added = (isPorts ? listExposedPorts(input) : entries).filter(
    (entry) => !hasEntry(file, label, entry) && !wasInFile(input, label, entry),
  );
  // A file that drops its list of paths asks for the password on all of them.
  const isWidened =
    label === "skein.http.basic-auth.paths" && !(label in file) && added.length < entries.length;
  if (added.length === 0 || isWidened) return undefined;
  const written = listEntries(file, label);
  const all = [...(isPorts ? omitSamePorts(written, added) : written), ...added];
  // The text stays, or a deployment of the same file would change the spec (K1).
  const isSame = isDeepEqual(all.toSorted(), entries.toSorted());
  const text = (isSame && current[label]) || all.join();
  const rename = (field: "key" | "name"): string =>
    mapFileNames(label, text, (name) => findStackSecret(input, name)?.[field] ?? name);
  const line = isPorts
    ? `ports: ${JSON.stringify(added)}`
    : `deploy.labels: { ${label}: ${JSON.stringify(escapeDollars(rename("key")))} }`;
  const conflict = label in file ? findMergeConflict(label, isSame ? [] : all) : undefined;
  return { label, value: rename("name"), line, conflict };
}

/** A port has one address, so a kept loopback address replaces the file's 0.0.0.0. */
function omitSamePorts(entries: readonly string[], kept: readonly string[]): readonly string[] {
  const toKey = (entry: string): string => {
    const port = parseAddressedPort(entry);
    return port.ok ? getPortNumbersKey(port.value) : entry;
  };
  const keys = new Set(kept.map(toKey));
  return entries.filter((entry) => !keys.has(toKey(entry)));
}

function findMergeConflict(label: string, merged: readonly string[]): string | undefined {
  if (!findLabelRow(label)?.isList) return "the file turns it off";
  const withPort = merged.filter((entry) => entry.includes(":")).length;
  const isMixed = label === "skein.domain" && withPort > 0 && withPort < merged.length;
  return isMixed ? "a domain without a port would get the port of another" : undefined;
}

/** The key and the current version of a secret that the stack has created. */
function findStackSecret({ revisions, files }: ProtectionInput, name: string) {
  const rows = revisions.flatMap((revision) => revision.files);
  const row = rows.findLast((file) => file.kind === "secrets" && file.name === name);
  const current = row && files.get(`secrets/${row.key}`);
  return current && { key: row.key, name: current.name };
}

/** A port that the file does not publish is closed, and needs no protection. */
function listExposedPorts({ found, wanted }: ProtectionInput): readonly string[] {
  const after = wanted.ports.map((port) => ({
    hostAddress: getLoopbackAddress(port),
    ...readPortNumbers(port),
  }));
  return listOpenedPorts(found.spec.ports, after).map(({ old }) => formatAddressedPort(old));
}

/**
 * After a change that is held or was rolled back, the service still has the labels of an earlier
 * revision. Those that the change kept were added outside the file.
 */
function wasInFile(
  { found, wanted, revisions }: ProtectionInput,
  label: string,
  entry: string,
): boolean {
  const isRolledBack = found.updateStatus?.state.startsWith("rollback");
  const undone = found.held ?? (isRolledBack ? { spec: found.previousSpec } : undefined);
  const isBehind = undone && !hasEntry(undone.spec?.labels ?? {}, label, entry);
  const hasStayed = findStayReason(revisions, found.spec.name) !== undefined;
  return revisions.slice(isBehind ? 0 : hasStayed ? -2 : -1).some((revision) => {
    const service = readServices(revision).find(({ key }) => key === wanted.key);
    return service && hasEntry(readFileLabels(service), label, entry);
  });
}

function readServices(revision: StackRevision): readonly StackService[] {
  if (!parsed.has(revision)) {
    const stack = readComposeStack(JSON.parse(revision.compose));
    parsed.set(revision, stack.ok ? stack.value.services : []);
  }
  return parsed.get(revision) ?? [];
}

function readFileLabels({ deploy, ports }: StackService): Labels {
  return { ...deploy.labels, ...splitPortAddresses(ports, deploy.labels).labels };
}

function listEntries(labels: Labels, label: string): readonly string[] {
  if (!isLabelOn(labels, label)) return [];
  return findLabelRow(label)?.isList ? splitLabelList(labels[label]) : [labels[label] ?? ""];
}

/** Another value of a label, or another port for a domain, is still the same protection. */
function hasEntry(labels: Labels, label: string, entry: string): boolean {
  const toKey = (text: string): string =>
    label === "skein.domain" ? text.replace(/:.*/, "").toLowerCase() : text;
  return listEntries(labels, label).some(
    (other) => !findLabelRow(label)?.isList || toKey(other) === toKey(entry),
  );
}

/** Refuses a list in the label `skein.http.path`, which takes one prefix. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import type { ServiceSpec } from "@skein/common/model/service";
import { serviceSpecToEngine } from "./service.ts";

/** Any other comma is part of the path. `toStoredLabels` removes the backslash. */
const SEPARATOR = /(?<!\\),\//;

/** Releases before 0.9.0 accepted such a value, so a service that has it may keep it. */
export function validatePathLabel(
  spec: ServiceSpec,
  verb: string,
  before?: ServiceSpec,
): Checked<never> | undefined {
  const stored = spec.labels["skein.http.path"];
  if (stored === undefined || stored === before?.labels["skein.http.path"]) return undefined;
  const sent = serviceSpecToEngine(spec, false).Labels?.["skein.http.path"] ?? "";
  if (!SEPARATOR.test(sent)) return undefined;
  return badRequest(
    `Cannot ${verb} service ${spec.name}: label skein.http.path takes one prefix, not ${sent}\n` +
      "Remove the label to get all paths, or use one service for each prefix.\n" +
      'Write a comma that is part of the path as "\\,".',
  );
}

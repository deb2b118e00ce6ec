/**
 * Points the labels that name a stack's secret or config at its current version. New contents get a
 * new name, and the previous secret would still let a removed user in, or serve an expired
 * certificate.
 */

import { findLabelRow } from "@skein/common/model/labels/read";
import { splitLabelList } from "@skein/common/model/labels/values";
import type { StackService } from "@skein/compose/service";
import type { ComposeStack } from "@skein/compose/stack";
import type { ClusterView } from "../../store/view.ts";
import type { StackFilePlan } from "./plan-files.ts";
import { belongsToStack, findStack } from "./types.ts";

/**
 * A label names a secret or config of the file by its key, or by the name that Docker's CLI would
 * give it. Any other name is one of the cluster.
 */
export function resolveFileLabels(
  view: ClusterView,
  stackName: string,
  { services, files }: Pick<ComposeStack, "services" | "files">,
  names: StackFilePlan["names"],
): { readonly services: readonly StackService[]; readonly warnings: readonly string[] } {
  const deployed = findStack(view, stackName)?.revisions.at(-1)?.files;
  const warnings: string[] = [];
  const resolve = (service: string, label: string, written: string): string => {
    const kind = findLabelRow(label)?.configs ? "configs" : "secrets";
    const ofKind = files.filter((file) => file.kind === kind);
    const file =
      ofKind.find(({ key }) => key === written) ??
      ofKind.find(({ key, name = `${stackName}_${key}` }) => name === written);
    const current = (file && names.get(`${kind}/${file.key}`)?.name) ?? written;
    if (kind === "configs") return current;
    // Up to 0.9.0, a key in `skein.tls` named the cluster's secret. A service that has it keeps it.
    const used = splitLabelList(view.serviceByName(service)?.spec.labels[label]);
    const other = used.includes(written) && view.secretByName(written);
    const wasKey = deployed?.some(({ key, name }) => key === written && name !== written);
    if (!other || !wasKey || belongsToStack(stackName, other.spec.labels)) return current;
    if (file && current !== written) {
      const own = file.name ?? `${stackName}_${file.key}`;
      warnings.push(
        `service ${service}: ${label} keeps the cluster's secret ${written}. ` +
          `For the file's, write ${own}`,
      );
    }
    return written;
  };
  const resolved = services.map((service) => {
    const entries = Object.entries(service.deploy.labels).map(([label, text]) => [
      label,
      mapFileNames(label, text, (name) => resolve(`${stackName}_${service.key}`, label, name)),
    ]);
    return { ...service, deploy: { ...service.deploy, labels: Object.fromEntries(entries) } };
  });
  return { services: resolved, warnings };
}

/** Returns the text of a label that names no secret or config unchanged. */
export function mapFileNames(
  label: string,
  text: string,
  rename: (name: string) => string,
): string {
  const { secrets, configs } = findLabelRow(label) ?? {};
  if ((secrets ?? configs) === undefined) return text;
  return text.replaceAll(/[^,]+/g, (written) => {
    const name = rename(written.trim());
    return name === written.trim() ? written : name;
  });
}

/** Masks log lines that a client will quote beside a failure. */
import type { LogLine } from "@skein/common/api/log-frame";
import { serviceId } from "@skein/common/ids";
import type { TextMask } from "@skein/common/mask-values";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import type { TaskSpec } from "@skein/common/model/service";
import type { SecretDecryptor } from "../../../store/open-secret.ts";
import { createOutputMask } from "../../../store/task-masks.ts";
import type { ApiBackend } from "../backend.ts";

/** A deleted task has no spec, so it gets the masks of all its service's versions. */
interface LineSource {
  readonly serviceId: string;
  readonly spec?: TaskSpec;
}

export type LogLineMask = (line: LogLine, task: LineSource) => LogLine;

export function createLineMask({ view, trust }: ApiBackend): LogLineMask {
  const openSecret: SecretDecryptor = (id, sealed) => {
    const opened = trust?.keyring.unseal(getSecretAssociatedData(id), sealed);
    return opened?.ok ? opened.value : undefined;
  };
  const createMask = (task: LineSource): TextMask => {
    const service = view.services.get(serviceId(task.serviceId));
    const versions = service === undefined ? [] : [service, ...(service.history ?? [])];
    const specs = task.spec === undefined ? versions.map(({ spec }) => spec.task) : [task.spec];
    return createOutputMask({ view, openSecret }, specs);
  };

  const masks = new Map<string, TextMask>();
  return (line, task) => {
    const mask = masks.get(line.taskId) ?? createMask(task);
    masks.set(line.taskId, mask);
    return { ...line, line: Buffer.from(mask(Buffer.from(line.line).toString())) };
  };
}

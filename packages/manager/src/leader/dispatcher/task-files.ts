/**
 * Sends the secrets and configs that tasks read as files. A value follows the assignment that needs
 * it, and goes to that node only. It is resent for every task that is not prepared yet, because a
 * worker forgets a value as soon as no task waits for it.
 */
import { configId, secretId } from "@skein/common/ids";
import type { TaskFile } from "@skein/common/model/secret";
import type { ValueRecorder } from "@skein/common/recording/draws";
import type { Assignment, MessageToWorker } from "@skein/common/wire/dispatch-messages";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import type { ClusterView } from "../../store/view.ts";

type FileMessage = Extract<MessageToWorker, { readonly kind: "file" }>;

/** The queue of files to send to one worker. */
export class TaskFileQueue {
  private readonly open: SecretDecryptor;
  private readonly noted: ValueRecorder;
  private readonly wanted = new Map<string, TaskFile>();

  constructor(open: SecretDecryptor, noted: ValueRecorder) {
    this.open = open;
    this.noted = noted;
  }

  enqueue(assignment: Assignment): void {
    if (!mayStart(assignment)) return;
    for (const file of assignment.spec.process.files ?? []) this.add(file);
  }

  add(file: TaskFile): void {
    this.wanted.set(file.id, file);
  }

  hasPending(): boolean {
    return this.wanted.size > 0;
  }

  /** Dequeues files until their total size reaches `bytes`. */
  next(view: ClusterView, bytes: number): readonly FileMessage[] {
    const messages: FileMessage[] = [];
    let total = 0;
    for (const file of this.wanted.values()) {
      if (this.noted(total >= bytes)) break;
      this.wanted.delete(file.id);
      const found = readValue(view, file, this.open);
      if (found === undefined) continue;
      messages.push({ kind: "file", id: file.id, ...found });
      total += found.data.length;
    }
    return messages;
  }
}

function mayStart({ desired }: Assignment): boolean {
  return desired === "ready" || desired === "running";
}

interface FoundValue {
  readonly data: Uint8Array;
  readonly isTemplate?: true;
}

function readValue(
  view: ClusterView,
  file: TaskFile,
  open: SecretDecryptor,
): FoundValue | undefined {
  const isConfig = file.kind === "config";
  const config = isConfig ? view.configs.get(configId(file.id)) : undefined;
  const secret = isConfig ? undefined : view.secrets.get(secretId(file.id));
  const data = secret === undefined ? config?.spec.data : open(secret.id, secret.spec.data);
  if (data === undefined) return undefined;
  const templating = secret?.spec.templating ?? config?.spec.templating;
  return templating === undefined ? { data } : { data, isTemplate: true };
}

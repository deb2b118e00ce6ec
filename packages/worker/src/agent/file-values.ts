/**
 * Holds the values of secrets and configs from their arrival until their task is prepared. They are
 * kept in memory only. The leader sends them again with the next assignment.
 */

export interface TaskFileValue {
  readonly data: Uint8Array;
  /** Placeholders are to be filled in for each task (file-template.ts). */
  readonly isTemplate?: true;
}

export class TaskFileCache {
  private readonly byId = new Map<string, TaskFileValue>();

  get values(): ReadonlyMap<string, TaskFileValue> {
    return this.byId;
  }

  put(id: string, value: TaskFileValue): void {
    this.byId.set(id, value);
  }

  /** Drops the values that no task is waiting for. */
  forget(tasks: Iterable<{ awaitedFiles(): readonly string[] }>): void {
    if (this.byId.size === 0) return;
    const waiting = new Set([...tasks].flatMap((task) => task.awaitedFiles()));
    for (const id of [...this.byId.keys()]) if (!waiting.has(id)) this.byId.delete(id);
  }
}

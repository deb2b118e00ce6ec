/** The stored records of standalone containers: one JSON file each, beside their output. */

import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { bridgeEndpointSchema, portBindingSchema } from "@skein/common/api/container-standalone";
import { taskId as asTaskId, type TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import { taskSpecSchema } from "@skein/common/model/service";
import { taskStatusSchema } from "@skein/common/model/task";
import { count, type Decoded, decodeWith, flag, id, shortText } from "@skein/common/schema";
import { replaceFile, syncDirectory } from "@skein/common/system/fs/replace-file";
import * as v from "valibot";
import { containerResourcesSchema } from "../engine/limits/resources.ts";
import { readRecordFile } from "./record-file.ts";

const jsonObject = v.custom<object>((value) => typeof value === "object" && value !== null);

const recordSchema = v.object({
  schema: v.literal(1),
  taskId: id<TaskId>(),
  name: shortText,
  /** Wall milliseconds. */
  createdAt: count,
  task: taskSpecSchema,
  resources: v.exactOptional(containerResourcesSchema),
  /** `--uts host` */
  hostUts: v.exactOptional(v.literal(true)),
  tty: flag,
  stdin: flag,
  autoRemove: flag,
  status: taskStatusSchema,
  /** Absent for the image `host`. */
  image: v.exactOptional(v.object({ name: v.string(), id: v.string(), digest: v.string() })),
  /** Fields of the request that `inspect` gives back. */
  config: v.exactOptional(jsonObject),
  hostConfig: v.exactOptional(jsonObject),
  /** Absent if the container uses the machine's network. */
  endpoints: v.exactOptional(v.array(bridgeEndpointSchema)),
  exposed: v.exactOptional(v.array(v.string())),
  /** The requested ports, and the ports actually bound at the last start. */
  bindings: v.exactOptional(v.array(portBindingSchema)),
  published: v.exactOptional(v.array(portBindingSchema)),
  /** The anonymous volumes created for this container. */
  anonymous: v.exactOptional(v.array(v.string())),
  /** A `triesMax` of 0 means no limit. */
  restart: v.exactOptional(v.object({ policy: v.string(), triesMax: count })),
  restarts: v.exactOptional(count),
  /** Set while `crun` creates the container. `status` still describes the previous run. */
  starting: v.exactOptional(v.object({ restarts: count })),
  /** Suspends the restart policy until the next start, for example after `docker stop`. */
  stopped: v.exactOptional(flag),
});
export type ContainerRecord = Decoded<typeof recordSchema>;

export type NewContainerRecord = Omit<
  ContainerRecord,
  "schema" | "taskId" | "name" | "createdAt" | "status"
>;

/** Validates a record before it is written, so that the next worker can read it. */
export function validateContainerRecord(record: ContainerRecord): string | undefined {
  const read = decodeWith(recordSchema, record);
  return read.ok ? undefined : read.error.reason;
}

/** Pause before a record is written again, after the disk has refused it. */
const RECORD_RETRY_MS = 1000;

export interface StoredContainers {
  /** In order of creation. */
  readonly records: readonly ContainerRecord[];
  /** The containers whose files cannot be read. Nothing writes or deletes those files. */
  readonly unreadable: readonly TaskId[];
}

interface ContainerStoreOptions {
  readonly directory: string;
  readonly clock: Pick<Clock, "after">;
  readonly log: Log;
}

export class ContainerStore {
  readonly #options: ContainerStoreOptions;
  readonly #unsaved = new Map<TaskId, ContainerRecord>();
  #retry: Timer | undefined;

  constructor(options: ContainerStoreOptions) {
    this.#options = options;
  }

  list(): StoredContainers {
    const records: ContainerRecord[] = [];
    const unreadable: TaskId[] = [];
    for (const taskId of listStoredIds(this.#options.directory)) {
      const record = readRecordFile(recordSchema, this.#path(taskId));
      if (record?.taskId === taskId) records.push(record);
      else unreadable.push(taskId);
    }
    return { records: records.toSorted((a, b) => a.createdAt - b.createdAt), unreadable };
  }

  /** Returns when the record is durable. Throws if the disk refuses it. */
  write(record: ContainerRecord): void {
    replaceFile(this.#path(record.taskId), JSON.stringify(record));
    this.#unsaved.delete(record.taskId);
  }

  /** Like `write`, but tries again later: a container must stop and restart on a full disk too. */
  update(record: ContainerRecord): void {
    const { clock, log } = this.#options;
    try {
      this.write(record);
    } catch (error) {
      const fields = { task: record.taskId, error: String(error) };
      if (!this.#unsaved.has(record.taskId))
        log.write("error", "cannot save a container's record; retrying", fields);
      this.#unsaved.set(record.taskId, record);
      this.#retry ??= clock.after(RECORD_RETRY_MS, () => {
        this.#retry = undefined;
        this.#flush();
      });
    }
  }

  remove(taskId: TaskId): void {
    this.#unsaved.delete(taskId);
    rmSync(this.#path(taskId), { force: true });
    syncDirectory(this.#options.directory);
  }

  close(): void {
    this.#flush();
    this.#retry?.cancel();
  }

  #flush(): void {
    for (const record of [...this.#unsaved.values()]) this.update(record);
  }

  #path(taskId: TaskId): string {
    return join(this.#options.directory, `${taskId}.json`);
  }
}

/** Unreadable records count too. */
export function hasStoredContainers(directory: string): boolean {
  return listStoredIds(directory).length > 0;
}

function listStoredIds(directory: string): readonly TaskId[] {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return readdirSync(directory)
    .flatMap((name) => /^([\w-]{1,64})\.json$/.exec(name)?.[1] ?? [])
    .toSorted()
    .map(asTaskId);
}

/** Builds a default name from the program and the id, such as "sleep_4mrs6v". */
export function defaultContainerName([program = ""]: readonly string[], taskId: TaskId): string {
  const base =
    program
      .split("/")
      .at(-1)
      ?.replaceAll(/[^\w.-]/g, "") ?? "";
  return `${base === "" ? "container" : base}_${taskId.slice(0, 6)}`;
}

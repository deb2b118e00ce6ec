/** The stored records of standalone containers: one JSON file each, beside their output. */

import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bridgeEndpointSchema, portBindingSchema } from "@skein/common/api/container-standalone";
import type { TaskId } from "@skein/common/ids";
import { taskSpecSchema } from "@skein/common/model/service";
import { taskStatusSchema } from "@skein/common/model/task";
import {
  count,
  type Decoded,
  decodeJson,
  decodeWith,
  flag,
  id,
  shortText,
} from "@skein/common/schema";
import * as v from "valibot";
import { containerResourcesSchema } from "../engine/resources.ts";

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

export class ContainerStore {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** The records in order of creation. Files that cannot be decoded are skipped. */
  list(): readonly ContainerRecord[] {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    const names = readdirSync(this.#directory).filter((name) => name.endsWith(".json"));
    const records = names.flatMap((name) => read(join(this.#directory, name)) ?? []);
    return records.toSorted((a, b) => a.createdAt - b.createdAt);
  }

  write(record: ContainerRecord): void {
    const path = this.#path(record.taskId);
    writeFileSync(`${path}.tmp`, JSON.stringify(record), { mode: 0o600 });
    renameSync(`${path}.tmp`, path);
  }

  remove(taskId: TaskId): void {
    rmSync(this.#path(taskId), { force: true });
  }

  #path(taskId: TaskId): string {
    return join(this.#directory, `${taskId}.json`);
  }
}

/** Returns undefined for an invalid file, such as one that a crash left half written. */
function read(path: string): ContainerRecord | undefined {
  return decodeJson(recordSchema, readFileSync(path, "utf8"));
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

/** Bugs planted in the handling of volumes. Most are how Skein behaved before 0.9.0. */
import type { PlantedBug } from "./planted-bug.ts";

const STORE = "packages/manager/src/store/volumes";
const LEADER = "packages/manager/src/leader/volumes";
const hunt = { kind: "volume simulator", seeds: 60 } as const;

export const VOLUME_BUGS: readonly PlantedBug[] = [
  {
    name: "a copy is recorded only after its task has started",
    edits: [
      {
        file: "packages/manager/src/store/apply/tasks.ts",
        from: "if (moved) recordPlacement(draft, task, node);",
        to: "",
      },
    ],
    why: "a service that is deployed a moment later gets another directory",
    hunt,
  },
  {
    name: "a scheduler run does not see the copies that it has placed",
    edits: [{ file: `${LEADER}/placement.ts`, from: "this.#planned.get(name) ?? ", to: "" }],
    why: "two services of one stack get different directories",
    hunt,
  },
  {
    name: "a task follows only the copies of its own slot",
    edits: [
      {
        file: `${LEADER}/select-copies.ts`,
        from: "if (task.pinnedTo !== undefined) return choices;",
        to: "return choices;",
      },
    ],
    why: "a renamed service starts empty",
    hunt,
  },
  {
    name: "removing a node drops the record of its volumes",
    edits: [
      {
        file: `${STORE}/writes.ts`,
        from: "else draft.volumes.put({ ...copy, nodeName: nodeName(node) });",
        to: "else draft.volumes.remove(copy.id);",
      },
    ],
    why: "a database starts empty on another node",
    hunt,
  },
  {
    name: "a missing directory is created again",
    edits: [
      {
        file: `${LEADER}/assignment.ts`,
        from: "...(requiredVolumes.length > 0 && { requiredVolumes }),",
        to: "",
      },
    ],
    why: "a database starts empty while its disk is not mounted",
    hunt,
  },
  {
    name: "a service that writes to a volume is updated start-first",
    edits: [
      {
        file: `${STORE}/policy.ts`,
        from: "if (!overlapsOnVolumes(spec)) return spec;",
        to: "return spec;",
      },
    ],
    why: "two database servers write to one directory",
    hunt,
  },
  {
    name: "a renamed service does not wait for its old tasks",
    edits: [
      {
        file: "packages/common/src/model/volume.ts",
        from: 'other.desired === "remove" || ',
        to: "",
      },
    ],
    why: "two database servers write to one directory",
    hunt,
  },
  {
    name: "a successor starts at the leader's deadline",
    edits: [
      {
        file: `${LEADER}/assignment.ts`,
        from: "...(isExclusive && { exclusiveVolumes: true }),",
        to: "",
      },
    ],
    why: "it overlaps a task that is slow to stop",
    hunt,
  },
  {
    name: "prune ignores services",
    edits: [
      {
        file: `${LEADER}/server.ts`,
        from: "if (listVolumeServices(view, name).length > 0) return true;",
        to: "",
      },
    ],
    why: "the dumps of a nightly job are deleted between its runs",
    hunt,
  },
  {
    name: "prune ignores that a copy is retired",
    edits: [
      {
        file: `${LEADER}/server.ts`,
        from: "?.isRetired) return true;",
        to: "?.isRetired) void 0;",
      },
    ],
    why: "the last copy of the old data is deleted",
    hunt,
  },
  {
    name: "the volumes that a node already has stay unknown",
    edits: [
      {
        file: `${STORE}/commands.ts`,
        from: "const volume = found.get(name);",
        to: "const volume = before && found.get(name);",
      },
    ],
    why: "a service starts empty although a node has its files",
    hunt,
  },
  {
    name: "jobs are not tied to their volumes",
    edits: [
      {
        file: `${STORE}/policy.ts`,
        from: "return spec !== undefined && !failsOver(spec);",
        to: 'return spec !== undefined && spec.mode.kind !== "replicated-job" && !failsOver(spec);',
      },
    ],
    why: "a backup job reads an empty directory",
    hunt,
  },
  {
    name: "a restart without a leader trusts the volumes of its old assignment",
    edits: [
      {
        file: "packages/worker/src/agent/local-restarts.ts",
        from: "{ ...assignment, requiredVolumes: saved.volumes }",
        to: "assignment",
      },
    ],
    why: "a database starts empty when its disk is not mounted after a reboot",
    hunt,
  },
];

/** `skein volume …` manages the volumes of all nodes. */
import { Option } from "commander";
import type { SkeinCommand } from "../shared/command.ts";
import { parseTimeFlag } from "../shared/flag-parsers.ts";
import { backUpVolume, restoreVolume } from "./volume-backup.ts";
import type { RestoreTime } from "./volume-join.ts";
import { inspectVolumes, listVolumes } from "./volume-list.ts";
import { type MoveFlags, moveVolume } from "./volume-move.ts";
import { pruneVolumes } from "./volume-prune.ts";
import {
  discardVolumeCopy,
  promoteVolume,
  type RestoreAtFlags,
  restoreVolumeAt,
} from "./volume-recover.ts";
import { forgetVolume, removeVolumes } from "./volume-remove.ts";
import { showVolumeHistory, snapshotVolume } from "./volume-snapshot.ts";

const HOLDER = "Node that holds the volume, if several do";
const NODE = ["--node <node>", HOLDER] as const;
const FROM = ["--from <node>", HOLDER] as const;
const YES = ["-y, --yes", "Do not ask for confirmation"] as const;
const DETACH = ["-d, --detach", "Exit once the cluster has begun"] as const;
const NODE_IS_OFF = [
  "--node-is-off",
  "Confirm that the volume's node, which does not respond, is switched off",
] as const;

export function addVolumeCommands(program: SkeinCommand): void {
  const volume = program.subcommand("volume", "Manage the volumes of services");
  volume
    .subcommand("ls", "List the copies of volumes, with their nodes, sizes, users and snapshots")
    .option("-a, --all", "Include anonymous volumes, and with --json the copies of no replica")
    .examples("skein volume ls")
    .run(listVolumes);
  volume
    .subcommand("inspect <volume...>", "Show each copy of volumes as JSON")
    .examples("skein volume inspect pgdata")
    .run(inspectVolumes);
  addTransferCommands(volume);
  addRestoreCommand(volume);
  addSnapshotCommands(volume);
  volume
    .subcommand(
      "forget <volume>",
      "Let tasks start on other nodes without a volume's data, which is not deleted",
    )
    .option(...FROM)
    .option("-y, --yes", "Do not ask, even if a snapshot has the data")
    .examples("skein volume forget pgdata")
    .run(forgetVolume);
  volume
    .subcommand("rm <volume...>", "Delete unused volumes and their data, on any node")
    .option(...NODE)
    .option("-f, --force", "Delete it even if a service names it")
    .examples("skein volume rm --node worker-1 pgdata")
    .run(removeVolumes);
  volume
    .subcommand("prune", "Delete unused anonymous volumes on all nodes")
    .option("-a, --all", "Also delete named ones")
    .option(...YES)
    .examples("skein volume prune --all")
    .run(pruneVolumes);
}

function addTransferCommands(volume: SkeinCommand): void {
  const move = volume
    .subcommand("move <volume> [node]", "Move a volume to another node, with the tasks that use it")
    .option(...FROM)
    .option("--replace", "Replace a volume of the same name on the target node")
    .option(...DETACH)
    .addOption(
      new Option("--cancel", "Cancel its move, restore or standby promotion").conflicts([
        "replace",
        "detach",
      ]),
    )
    .examples("skein volume move pgdata worker-2", "skein volume move --cancel pgdata")
    .run((name: string, node: string | undefined, flags: MoveFlags) => {
      if (flags.cancel === true && node !== undefined) move.error("--cancel takes no node");
      return moveVolume(name, node, flags);
    });
  volume
    .subcommand("backup <volume>", "Save a volume of any node to a file on this machine")
    .argument("<file>", "File to write, a gzipped tar archive")
    .option(...NODE)
    .addOption(
      new Option("--copy <id>", "Save this retired copy or standby").conflicts(["node", "live"]),
    )
    .option("--live", "Copy it even while it is in use. Not safe for a database's files")
    .option("-f, --force", "Overwrite an existing file")
    .examples("skein volume backup pgdata ~/pgdata.tar.gz")
    .run(backUpVolume);
}

function parseRestoreTime(text: string): RestoreTime {
  if (text === "now") return { time: Number.POSITIVE_INFINITY, isRelative: true };
  const time = parseTimeFlag(text);
  return { time, isRelative: time !== Date.parse(text) };
}

function addRestoreCommand(volume: SkeinCommand): void {
  const at = new Option(
    "--at <time>",
    "Use the newest off-site snapshot at or before this time: now, 2h, or a timestamp",
  ).argParser(parseRestoreTime);
  const restore: SkeinCommand = volume
    .subcommand(
      "restore <volume>",
      "Restore a volume from a snapshot, or an unused one from a file",
    )
    .argument("[file]", "File written by skein volume backup")
    .option("--node <node>", "Node to restore it on (default: the node that holds it)")
    .option("--replace", "Replace the volume with the file if it exists")
    .option("--from <node>", "Node whose tasks move to --node, if several hold the volume")
    .addOption(at.conflicts("replace"))
    .option("--as <name>", "Restore the snapshot as a new volume, and change nothing else")
    .option(...NODE_IS_OFF)
    .option(...YES)
    .option(...DETACH)
    .examples(
      "skein volume restore --at 2h pgdata",
      "skein volume restore --at now --as pgdata-check pgdata",
      "skein volume restore --replace pgdata ~/pgdata.tar.gz",
    )
    .run((name: string, file: string | undefined, flags: Partial<RestoreAtFlags>) => {
      const { at: time, as, nodeIsOff, detach } = flags;
      if (time !== undefined && file !== undefined) restore.error("use a file or --at, not both");
      if (time !== undefined) return restoreVolumeAt(name, { ...flags, at: time });
      if (file === undefined) return restore.error("missing required argument 'file', or --at");
      if (as ?? nodeIsOff ?? detach) restore.error("--as, --node-is-off and --detach need --at");
      return restoreVolume(name, file, flags);
    });
}

function addSnapshotCommands(volume: SkeinCommand): void {
  volume
    .subcommand("snapshot <volume>", "Take a snapshot now, on the standby and off site")
    .option(...NODE)
    .option("--standby-only", "Do not send it off site")
    .examples("skein volume snapshot pgdata")
    .run(snapshotVolume);
  volume
    .subcommand("history <volume>", "List the off-site snapshots of a volume")
    .option(...NODE)
    .examples("skein volume history pgdata")
    .run(showVolumeHistory);
  volume
    .subcommand("promote <volume>", "Start a volume's tasks on its standby, losing later writes")
    .option(...FROM)
    .option("--copy <id>", "Use this retired copy instead")
    .option(...NODE_IS_OFF)
    .option(...YES)
    .option(...DETACH)
    .examples("skein volume promote --node-is-off pgdata")
    .run(promoteVolume);
  volume
    .subcommand("discard <volume>", "Delete a retired copy or an unused standby")
    .requiredOption("--copy <id>", "ID of the copy, from skein volume ls")
    .option("--snapshots", "Delete the off-site snapshots of a volume that is off site only")
    .option(...YES)
    .examples("skein volume discard pgdata --copy k3v9x0c2m7qa")
    .run(discardVolumeCopy);
}

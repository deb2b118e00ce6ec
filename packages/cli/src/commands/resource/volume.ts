/** `skein volume …` manages the volumes of all nodes. */
import type { SkeinCommand } from "../shared/command.ts";
import { backUpVolume, restoreVolume } from "./volume-backup.ts";
import { inspectVolumes, listVolumes } from "./volume-list.ts";
import { moveVolume } from "./volume-move.ts";
import { forgetVolume, removeVolumes } from "./volume-remove.ts";

export function addVolumeCommands(program: SkeinCommand): void {
  const volume = program.subcommand("volume", "Manage the volumes of services");
  volume
    .subcommand("ls", "List the copies of volumes, with their nodes, sizes and users")
    .option("-a, --all", "Include anonymous volumes, and with --json the copies of no replica")
    .examples("skein volume ls")
    .run(listVolumes);
  volume
    .subcommand("inspect <volume...>", "Show each copy of volumes as JSON")
    .examples("skein volume inspect pgdata")
    .run(inspectVolumes);
  addTransferCommands(volume);
  volume
    .subcommand(
      "forget <volume>",
      "Let tasks start on other nodes without a volume's data, which is not deleted",
    )
    .option("--from <node>", "Node that holds the volume, if several do")
    .examples("skein volume forget pgdata")
    .run(forgetVolume);
  volume
    .subcommand("rm <volume...>", "Delete unused volumes and their data, on any node")
    .option("--node <node>", "Node that holds the volume, if several do")
    .option("-f, --force", "Delete it even if a service names it")
    .examples("skein volume rm --node worker-1 pgdata")
    .run(removeVolumes);
}

function addTransferCommands(volume: SkeinCommand): void {
  volume
    .subcommand("move <volume> <node>", "Move an unused volume to another node")
    .option("--from <node>", "Node that holds the volume, if several do")
    .option("--replace", "Replace a volume of the same name on the target node")
    .examples("skein volume move pgdata worker-2")
    .run(moveVolume);
  volume
    .subcommand("backup <volume>", "Save a volume of any node to a file on this machine")
    .argument("<file>", "File to write, a gzipped tar archive")
    .option("--node <node>", "Node that holds the volume, if several do")
    .option("--live", "Copy it even while it is in use. Not safe for a database's files")
    .option("-f, --force", "Overwrite an existing file")
    .examples("skein volume backup pgdata pgdata.tar.gz")
    .run(backUpVolume);
  volume
    .subcommand("restore <volume>", "Restore an unused volume from a file on this machine")
    .argument("<file>", "File written by skein volume backup")
    .option("--node <node>", "Node to restore it on (default: the node that holds it)")
    .option("--replace", "Replace the volume if it exists")
    .option("--from <node>", "Node whose tasks move to --node, if several hold the volume")
    .examples("skein volume restore --replace pgdata pgdata.tar.gz")
    .run(restoreVolume);
}

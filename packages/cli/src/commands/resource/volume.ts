/** `skein volume …` shows which node holds a service's data, and moves it to another node. */
import type { ApiNode } from "@skein/common/api/objects";
import { parseVolumeClaims } from "@skein/common/model/volume-claims";
import { compareNames } from "../../output/order.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callApi, callRoute, connectApi, listTasks, toCommandError } from "../shared/requests.ts";
import { CommandError, type GlobalFlags, print, printJson, printTable } from "../shared/target.ts";
import { backUpVolume, restoreVolume } from "./volume-backup.ts";
import {
  findVolumeNode,
  getVolumePath,
  listClaimsOn,
  openVolumeArchive,
  setVolumeClaims,
  type VolumeOperation,
} from "./volume-transfer.ts";

type Flags = GlobalFlags & { readonly from?: string; readonly replace?: boolean };

export function addVolumeCommands(program: SkeinCommand): void {
  const volume = program.subcommand("volume", "Manage the volumes of services");
  volume
    .subcommand("ls", "List the volumes of replicated services, with their nodes")
    .examples("skein volume ls")
    .run(listVolumes);
  volume
    .subcommand("move <volume> <node>", "Move an unused volume to another node")
    .option("--from <node>", "Node that holds the volume, if several do")
    .option("--replace", "Delete a volume of the same name on the target node first")
    .examples("skein volume move pgdata worker-2")
    .run(move);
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
  volume
    .subcommand(
      "forget <volume>",
      "Let tasks start on other nodes without a volume's data, which is not deleted",
    )
    .option("--from <node>", "Node that holds the volume, if several do")
    .examples("skein volume forget pgdata")
    .run(forget);
}

async function listVolumes(flags: Flags): Promise<void> {
  const what = "list volumes";
  const nodes = await callRoute(await connectApi(flags, what), "GET /nodes", what);
  const claims = nodes
    .flatMap(({ Spec, Description, Status }) =>
      parseVolumeClaims(Spec.Labels).map((claim) => ({
        ...claim,
        node: Description.Hostname,
        state: Status.State,
      })),
    )
    .sort((a, b) => compareNames(a.volume, b.volume) || compareNames(a.slot, b.slot));
  if (flags.json === true) return printJson(claims);
  const rows = claims.map(({ volume, slot, node, state }) => [volume, slot, node, state]);
  printTable(["VOLUME", "USED BY", "NODE", "STATE"], rows);
}

async function forget(volume: string, flags: Flags): Promise<void> {
  const what = `forget volume ${volume}`;
  const op = { api: await connectApi(flags, what), volume, what };
  const holder = await findHolder(op, flags.from);
  await setVolumeClaims(op, holder, []);
  print(
    `Tasks no longer wait for volume ${volume} on ${holder.Description.Hostname}; its files remain`,
  );
}

/**
 * The original is deleted last. While both nodes claim the volume, the scheduler starts its tasks
 * on neither, so an interrupted move never leads to an empty volume or to two that differ.
 */
async function move(volume: string, to: string, flags: Flags): Promise<void> {
  const what = `move volume ${volume}`;
  const op = { api: await connectApi(flags, what), volume, what };
  const source = await findHolder(op, flags.from);
  const target = await findVolumeNode(op, to);
  if (source.ID === target.ID) throw new CommandError(`Cannot ${what}: it is already on ${to}`);
  const claims = listClaimsOn(source, volume);
  const before = await tasksOn(op, source);
  await copy(op, { source, target }, flags.replace === true);
  await setVolumeClaims(op, target, [...listClaimsOn(target, volume), ...claims]);
  if ((await tasksOn(op, source)).some((id) => !before.includes(id))) {
    await setVolumeClaims(op, target, listClaimsOn(target, volume));
    await remove(op, target);
    throw new CommandError(
      `Cannot ${what}: its service started during the move\nScale the service to 0 first.`,
    );
  }
  await setVolumeClaims(op, source, []);
  await remove(op, source);
  print(
    `Moved volume ${volume} from ${source.Description.Hostname} to ${target.Description.Hostname}`,
  );
}

async function copy(
  op: VolumeOperation,
  { source, target }: { readonly source: ApiNode; readonly target: ApiNode },
  replaces: boolean,
): Promise<void> {
  const { api, what } = op;
  const archive = await openVolumeArchive(op, source);
  try {
    if (replaces) await remove(op, target);
    // Check first: an error during a long upload would arrive only as a broken connection.
    await callApi(api, { method: "POST", path: `${getVolumePath(op, target)}&check=true` }, what);
    const body = { type: "application/x-tar", content: () => archive };
    const sent = await api.upload(getVolumePath(op, target), body);
    if (sent.ok) return;
    if (sent.error.status !== 0) throw toCommandError(sent.error, what);
    throw new CommandError(
      `Cannot ${what}: the transfer was interrupted; the original is intact\n` +
        "Check the logs of both nodes.",
    );
  } finally {
    archive.destroy();
  }
}

function remove(op: VolumeOperation, node: ApiNode): Promise<unknown> {
  return callApi(
    op.api,
    { method: "DELETE", path: getVolumePath(op, node), timeoutMs: 0 },
    op.what,
  );
}

/** Ids of the node's tasks whose slots claim the volume. */
async function tasksOn(
  { api, volume, what }: VolumeOperation,
  node: ApiNode,
): Promise<readonly string[]> {
  const names = listClaimsOn(node, volume).map(({ slot }) => `name=${slot}.`);
  if (names.length === 0) return [];
  const tasks = await listTasks(api, [`node=${node.ID}`, ...names], what);
  return tasks.map(({ ID }) => ID);
}

async function findHolder(op: VolumeOperation, from: string | undefined): Promise<ApiNode> {
  if (from !== undefined) return findVolumeNode(op, from);
  const nodes = await callRoute(op.api, "GET /nodes", op.what);
  const holders = nodes.filter((node) => listClaimsOn(node, op.volume).length > 0);
  if (holders[0] !== undefined && holders.length === 1) return holders[0];
  const names = holders.map(({ Description }) => Description.Hostname).join(", ");
  const why = names === "" ? "no service uses it (see skein volume ls)" : `it is on ${names}`;
  throw new CommandError(`Cannot ${op.what}: ${why}\nSpecify its node with --from.`);
}

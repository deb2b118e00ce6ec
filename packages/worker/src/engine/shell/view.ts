/** Plans a task's mounts: resolves its volumes and writes its text files. */
import { promises as fs } from "node:fs";
import { join } from "node:path";
import type { Result } from "@skein/common/result";
import { ok } from "@skein/common/result";
import type { RunMount, RunSpec } from "../engine.ts";
import type { MountPlan, PlannedMount } from "../mount-plan.ts";
import { holds } from "../mount-plan.ts";
import { hostsText, resolvText } from "../name-files.ts";
import type { FileOwner } from "./secrets.ts";
import type { Volumes } from "./volumes.ts";
import { give } from "./volumes.ts";

export interface ViewPorts {
  /** The task's directory, where generated files are written. */
  readonly directory: string;
  readonly volumes: Volumes;
  /** Directories with the node's keys, its sockets and other tasks' files. */
  readonly hidden: readonly string[];
  readonly owner: FileOwner;
}

/** On failure, returns the reason to reject the task. */
export async function planView(
  spec: RunSpec,
  more: readonly RunMount[],
  ports: ViewPorts,
): Promise<Result<MountPlan, string>> {
  const own = join(ports.directory, "mounts");
  await fs.mkdir(own, { recursive: true, mode: 0o700 });
  const mounts: PlannedMount[] = [...(await nameFiles(spec)), ...keepDirectory(spec, ports.hidden)];
  for (const mount of [...more, ...(spec.mounts ?? [])]) {
    const found = mount.kind === "volume" ? await findVolume(mount, own, ports) : ok(mount);
    if (!found.ok) return found;
    mounts.push(found.value);
  }
  const textFile = (at: number): string => join(own, String(at));
  for (const [at, mount] of mounts.entries()) {
    if (mount.kind === "text") await fs.writeFile(textFile(at), mount.text, { mode: 0o644 });
  }
  const readOnly = spec.readOnly === true;
  return ok({ mounts, readOnly, hidden: ports.hidden, textFile, asUser: asUser(spec, ports) });
}

async function nameFiles(spec: RunSpec): Promise<readonly PlannedMount[]> {
  const { hosts, names, nameServer } = spec;
  const file = async (target: string, text: (node: string) => string): Promise<PlannedMount> => {
    const node = await fs.readFile(target, "utf8").catch(() => "");
    return { kind: "text", target, text: text(node) };
  };
  const wanted = [
    ...(hosts === undefined ? [] : [file("/etc/hosts", (node) => hostsText(node, hosts))]),
    ...(names === undefined && nameServer === undefined
      ? []
      : [file("/etc/resolv.conf", (node) => resolvText(node, names, nameServer))]),
  ];
  return Promise.all(wanted);
}

/** Keeps the working directory visible if it is a bundle or lies in a hidden directory. */
function keepDirectory(
  { directory, bundle, readOnly = bundle === undefined ? undefined : true }: RunSpec,
  hidden: readonly string[],
): readonly PlannedMount[] {
  if (directory === undefined) return [];
  if (bundle === undefined && !hidden.some((one) => holds(one, directory))) return [];
  const kept = { kind: "bind", source: directory, target: directory } as const;
  return [readOnly === undefined ? kept : { ...kept, readOnly }];
}

async function findVolume(
  mount: Extract<RunMount, { readonly kind: "volume" }>,
  own: string,
  { volumes, owner }: ViewPorts,
): Promise<Result<PlannedMount, string>> {
  const { name, labels, target, readOnly, group } = mount;
  const rest = { kind: "bind", volume: true, target, ...(readOnly && { readOnly }) } as const;
  if (name !== "") {
    const volume = await volumes.make(
      name,
      labels,
      group === undefined ? owner : { ...owner, group },
    );
    return volume.ok ? ok({ ...rest, source: volume.value.path }) : volume;
  }
  const source = await fs.mkdtemp(join(own, "volume-"));
  await give(source, owner);
  return ok({ ...rest, source });
}

/** The prefix with which root runs a command as the task's user. Other workers need none. */
function asUser({ user }: RunSpec, { owner }: ViewPorts): readonly string[] {
  if (user === undefined || process.getuid?.() !== 0) return [];
  return ["setpriv", `--reuid=${owner.uid}`, `--regid=${owner.gid}`, "--clear-groups", "--"];
}

/** Prints the line that joins another machine to the cluster. */
import { NODE_VERSION_RANGE } from "@skein/common/api/api-version";
import { PACKAGE_DOWNLOAD_PATH } from "@skein/common/api/machine-info";
import { toMappedAddress } from "@skein/common/model/port-map";
import { CLI_SCRIPT_PATH } from "@skein/common/system/install/program-package";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { checkAdvertisedPorts, readPortMap } from "../../local/advertise.ts";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { hasMachineAddress, listMachineAddresses } from "../../local/machine-addresses.ts";
import { findClusterOfApi } from "../../local/published-host.ts";
import { callRoute } from "../shared/requests.ts";
import {
  CommandError,
  formatClusterFlag,
  type GlobalFlags,
  printNotice,
  printText,
} from "../shared/target.ts";

/** Nodes try every second to listen at an address that has just returned. */
const LISTEN_WAIT_MS = 3000;

type Role = "worker" | "manager";

export async function fetchJoinToken(api: ApiClient, role: Role): Promise<string> {
  const what = `show the ${role} join token`;
  const swarm = await callRoute(api, "GET /swarm", what);
  const token = role === "worker" ? swarm.JoinTokens.Worker : swarm.JoinTokens.Manager;
  if (token !== "") return token;

  throw new CommandError(
    `Cannot ${what}: it is hidden from read-only clients\nUse an administrator's context.`,
  );
}

/** Only the join command goes to stdout, because scripts read it there. */
export async function printJoinLine(api: ApiClient, role: Role, flags: GlobalFlags): Promise<void> {
  const token = await fetchJoinToken(api, role);
  const what = "find this node's address";
  const info = await callRoute(api, "GET /info", what);
  const node = await callRoute(api, "GET /nodes/{id}", what, { id: info.Swarm.NodeID });
  const own = node.ManagerStatus?.Addr ?? "";
  const local = findClusterOfApi(api);
  if (local === undefined) {
    printText(`    skein swarm join --token ${token} ${own}\n`);
    printNotice("If no node runs on that machine yet, use skein join with the same arguments.");
    return printDownloadLine(api, own, `install --join ${own} --token ${token}`);
  }
  const map = readPortMap(local.stateDir, local.file);
  const closed = await explainClosedCluster(local, flags);
  if (closed !== undefined) {
    printText(`    skein swarm join --token ${token} ${own}\n`);
    return printNotice(closed);
  }
  const remote = toMappedAddress(map, own) ?? own;
  printText(`    skein join --token ${token} ${remote}\n`);
  await printDownloadLine(api, remote, `join --token ${token} ${remote}`);
}

/** Returns undefined if other machines can reach the local cluster. */
export async function explainClosedCluster(
  { stateDir, file }: { readonly stateDir: string; readonly file: ClusterFile },
  flags: GlobalFlags,
): Promise<string | undefined> {
  const explain = (why: string, remedy = `Run: ${suggestAdvertise(flags)}`): string =>
    `Other machines cannot reach this local cluster: ${why}.\n${remedy}`;
  const address = readPortMap(stateDir, file)?.address;
  if (address === undefined) return explain("it listens on loopback only");
  if (!hasMachineAddress(address))
    return explain(`this machine no longer has the address ${address}`);

  const failure = await checkAdvertisedPorts(stateDir, file, LISTEN_WAIT_MS);
  return failure && explain(failure, `Free that port, or use --advertise-addr ${address}:PORT.`);
}

export function suggestAdvertise(flags: GlobalFlags): string {
  const address = listMachineAddresses()[0]?.address ?? "ADDRESS";
  return `skein up --detach${formatClusterFlag(flags)} --advertise-addr ${address}`;
}

/** The new machine cannot verify the manager's certificate yet, so it checks the file's digest. */
async function printDownloadLine(api: ApiClient, remote: string, command: string): Promise<void> {
  const served = await tryCallRoute(api, "GET /skein/v1/package");
  if (!served.ok) return;
  const remedy = `Install nodejs ${NODE_VERSION_RANGE}, curl and tar.`;
  const stop = `echo "Cannot join: $p is missing. ${remedy}" >&2; exit 1`;
  const steps = [
    'cd "$(mktemp -d)"',
    `for p in node curl tar; do command -v $p >/dev/null || { ${stop}; }; done`,
    `curl -fsSkO https://${remote}${PACKAGE_DOWNLOAD_PATH}`,
    `echo "${served.value.sha256}  skein.tgz" | sha256sum -c`,
    "tar xzf skein.tgz",
    `node -- package/${CLI_SCRIPT_PATH} ${command}`,
  ];
  printNotice("On a machine with Node.js and no Skein, this line installs it and joins:\n");
  printNotice(`    (${steps.join(" && ")})\n`);
}

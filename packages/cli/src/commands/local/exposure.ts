/** Tells the user of `skein up` what other machines can reach, if anything. */
import type { ApiClient } from "../../api/client.ts";
import { findLastMappedPort, readPortMap } from "../../local/advertise.ts";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { expandListenAddress, hasMachineAddress } from "../../local/machine-addresses.ts";
import { fetchPortProblems } from "../../local/published-host.ts";
import { type GlobalFlags, print, printNotice, printText } from "../shared/target.ts";
import { explainClosedCluster, printJoinLine } from "../swarm/join-line.ts";

/** The join line has a secret, so it is printed only if the flag was given this time. */
export async function printExposure(
  api: ApiClient,
  { stateDir, file }: { readonly stateDir: string; readonly file: ClusterFile },
  flags: GlobalFlags & { readonly advertiseAddr?: string },
): Promise<void> {
  const hosts = expandListenAddress(file.launcher?.listen).filter(hasMachineAddress).join(", ");
  if (hosts !== "") print(`Published TCP ports also listen on ${hosts}.`);
  for (const { problem } of (await fetchPortProblems(stateDir)) ?? []) printNotice(problem);

  const map = readPortMap(stateDir, file);
  if (map === undefined) return;
  const closed = await explainClosedCluster({ stateDir, file }, flags);
  if (closed !== undefined) return printNotice(closed);
  const last = findLastMappedPort(map, file);
  print(`Other machines can join at ${map.address}, TCP ports ${map.firstPort} to ${last}.`);
  if (flags.advertiseAddr === undefined) return;
  print("A machine that joins opens published ports to its network, except those of services");
  print("that cannot leave this machine. skein ls shows the addresses of each port.");
  if (hosts === "") print("On this machine all published ports stay on loopback.");
  printText("\nTo add a worker, run on its machine:\n");
  await printJoinLine(api, "worker", flags);
  print("To run there, a service needs a bundle or an image: use --bundle or --build.");
}

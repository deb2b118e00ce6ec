/** Limits the speed of a site's network. */
import { execFileSync } from "node:child_process";
import type { BenchMachine } from "./machine.ts";
import type { Site } from "./site.ts";

/** TCP queues only a few packets for each connection, so this is never reached. */
const QUEUE_PACKETS_MAX = 200_000;

/** Gives the visitors 100 Mbit/s together, and returns their address. Others are not slowed. */
export async function openVisitorsLine({ hosts, front }: Site): Promise<string> {
  const address = hosts.address(100 + front.at);
  await hosts.addOutsideAddress(address);
  runTc(front, "qdisc add dev eth0 root handle 1: htb");
  runTc(
    front,
    "class add dev eth0 parent 1: classid 1:1 htb rate 100mbit burst 64k cburst 64k quantum 60000",
  );
  runTc(front, `qdisc add dev eth0 parent 1:1 pfifo limit ${QUEUE_PACKETS_MAX}`);
  runTc(front, `filter add dev eth0 parent 1: protocol ip u32 match ip dst ${address} flowid 1:1`);
  return address;
}

/** Throws if the line itself may have broken a photo. */
export function checkVisitorsLine({ front }: Site): void {
  const statistics = runTc(front, "-s qdisc show dev eth0");
  if (/dropped [1-9]/.test(statistics)) {
    throw new Error(`The visitors' line dropped packets:\n${statistics}`);
  }
}

/** Limits all that the apps' server sends, with a queue like that of a switch. */
export function limitBackLine({ back }: Site, megabits: number): void {
  runTc(back, `qdisc add dev eth0 root tbf rate ${megabits}mbit burst 256k latency 20ms`);
}

function runTc(machine: BenchMachine, command: string): string {
  const [program = "", ...args] = [...machine.inNetwork, "tc", ...command.split(" ")];
  return execFileSync(program, args, { encoding: "utf8" });
}

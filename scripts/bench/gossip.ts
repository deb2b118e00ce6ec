/**
 * Runs fifty real gossip members over mutual TLS. Measures the time from `kill -9` of one until all
 * others know, and what an idle member costs. Each victim has its own process, and the others share
 * five. Serf needs one process per agent.
 */
import { GossipMembers } from "../../test/support/gossip-members.ts";
import { pause, until } from "../../test/support/wait.ts";
import { report, reportTimes } from "./report.ts";
import { SerfAgents } from "./serf.ts";
import { takeTurns } from "./turns.ts";

const MEMBERS = 50;
const IDLE_MS = 10_000;

export async function benchGossip(kills: number): Promise<void> {
  let serf: SerfAgents | undefined;
  const members = new GossipMembers();
  try {
    const shared = (MEMBERS - kills) / 5;
    const sizes = [Math.ceil(shared), ...[1, 2, 3, 4].map(() => Math.floor(shared))];
    const missing = MEMBERS - kills - sizes.reduce((sum, size) => sum + size, 0);
    await members.start(
      [...Array.from({ length: kills }, () => 1), ...sizes, missing].filter(Boolean),
    );
    await pause(2000);
    await idle(members);
    serf = await SerfAgents.start(MEMBERS);
    const systems = serf === undefined ? [members] : [members, serf];
    const [ours = [], theirs = []] = await takeTurns(kills, systems, async (system, round) => {
      await pause(1500);
      const left = MEMBERS - 1 - round;
      return system instanceof SerfAgents ? system.kill(left) : kill(members, round, left);
    });
    const peer = serf && { name: serf.version, times: theirs.flat() };
    reportTimes("gossip", `killed -> known, each of ${MEMBERS} members`, ours.flat(), peer);
  } finally {
    await serf?.stop();
    await members.stop();
  }
}

async function idle(members: GossipMembers): Promise<void> {
  const before = await members.sampleUsage();
  await pause(IDLE_MS);
  const after = await members.sampleUsage();
  const each = (IDLE_MS / 1000) * members.size;
  const base = { bench: "gossip", better: "lower", peer: null } as const;
  const bytes = Math.round((after.bytesSent - before.bytesSent) / each);
  report({ ...base, case: "idle member sends", unit: "B/s", ours: bytes });
  const cpu = Number(((after.cpuMs - before.cpuMs) / each / 10).toFixed(2));
  report({ ...base, case: "idle member, of one core", unit: "%", ours: cpu });
}

async function kill(
  members: GossipMembers,
  number: number,
  others: number,
): Promise<readonly number[]> {
  const [victim] = members.getIds(number);
  const began = Date.now();
  members.signal(number, "SIGKILL");
  const known = (): readonly number[] =>
    members.deaths.filter(({ subject }) => subject === victim).map(({ at }) => at - began);
  await until(30_000, `all know of ${victim}`, () => known().length >= others);
  return known();
}

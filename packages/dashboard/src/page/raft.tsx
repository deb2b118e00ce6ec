/** The managers on a ring with the last votes, and the newest entries with who has them. */

import { formatCount, formatList, formatNumber } from "../model/format.ts";
import { getTermColour } from "../model/log-bars.ts";
import type { ElectionTally, LogEntryRow, ManagerRingPosition } from "../model/raft.ts";
import {
  describeLogEntry,
  findLastElection,
  layoutManagerRing,
  listLogEntryRows,
} from "../model/raft.ts";
import { compareByName, findNodeName } from "../model/tables.ts";
import type { DashboardManager, DashboardState } from "../protocol.ts";
import { RaftLogPanel } from "./log-bars.tsx";
import { isReplay, replayPosition, shownState } from "./store.ts";

const RADIUS = 104;
const ENTRIES = 60;

export function RaftScreen() {
  const shown = shownState.value;
  return (
    <>
      <RaftLogPanel />
      {shown !== undefined && Object.keys(shown.managers).length > 0 && (
        <div class="council">
          <section>
            <h2>{electionTitle(shown)}</h2>
            <Ring shown={shown} election={findLastElection(shown)} />
            <Legend voters={shown.cluster.voters} />
            <UnobservedNote shown={shown} />
          </section>
          <Entries shown={shown} />
        </div>
      )}
    </>
  );
}

function Legend({ voters }: { readonly voters: number }) {
  const majority = Math.floor(voters / 2) + 1;
  return (
    <p>
      A small dot is a vote, next to the candidate that got it. A hollow one is a denied vote. A
      candidate also votes for itself, and needs {majority} of {voters}. Lines join the leader to
      its followers.
    </p>
  );
}

function UnobservedNote({ shown: { cluster, nodes } }: { readonly shown: DashboardState }) {
  const names = (cluster.unobserved ?? []).map((id) => findNodeName(nodes, id));
  return names.length === 0 ? null : (
    <p>The votes and entries of {formatList(names)} are not shown.</p>
  );
}

function electionTitle(shown: DashboardState): string {
  const election = findLastElection(shown);
  if (election === undefined) {
    return isReplay.value ? "No vote is recorded so far" : "No election since this page was opened";
  }
  const counts = election.counts.map(({ candidate, votes }) => {
    const { name } = shown.managers[candidate] ?? shown.nodes[candidate] ?? { name: candidate };
    return `${name} got ${formatCount(votes, "vote")}`;
  });
  const isPartial = (replayPosition.value?.step.unrecorded.length ?? 0) > 0;
  return `Term ${election.term}${isPartial ? ", as recorded" : ""}: ${formatList(counts)}`;
}

interface RingProps {
  readonly shown: DashboardState;
  readonly election: ElectionTally | undefined;
}

function Ring({ shown, election }: RingProps) {
  const positions = layoutManagerRing(shown.managers);
  const findPosition = (id: string): ManagerRingPosition | undefined =>
    positions.find(({ manager }) => manager.id === id);
  const leader = findPosition(shown.cluster.leader ?? "");
  return (
    <svg class="ring" viewBox="-190 -168 380 316" role="img" aria-label="Managers and their votes">
      <circle r={RADIUS} class="orbit" />
      {leader !== undefined &&
        positions
          .filter((position) => position !== leader && follows(position.manager, leader.manager))
          .map((position) => (
            <path key={position.manager.id} class="follows" d={line(leader, position)} />
          ))}
      {election?.votes.map(({ from, to, granted }) => {
        const voter = findPosition(from);
        const candidate = findPosition(to);
        if (voter === undefined || candidate === undefined || voter === candidate) return null;
        const point = { x: mix(candidate.x, voter.x), y: mix(candidate.y, voter.y) };
        const status = granted ? "granted" : "refused";
        const does = granted ? "votes" : "does not vote";
        const colour = `term${getTermColour(election.term)}`;
        return (
          <circle
            key={`${from} ${to}`}
            class={`vote ${status} ${colour}`}
            cx={point.x * RADIUS}
            cy={point.y * RADIUS}
            r="6"
          >
            <title>{`${voter.manager.name} ${does} for ${candidate.manager.name}`}</title>
          </circle>
        );
      })}
      {positions.map((position) => (
        <Member key={position.manager.id} position={position} shown={shown} />
      ))}
    </svg>
  );
}

function follows(manager: DashboardManager, leader: DashboardManager): boolean {
  return manager.answers && manager.follows === leader.id;
}

/**
 * One coordinate of a vote's marker, which lies between candidate and voter, near the candidate.
 */
function mix(candidate: number, voter: number): number {
  return candidate + (voter - candidate) * 0.3;
}

function line(from: ManagerRingPosition, to: ManagerRingPosition): string {
  const points = [from.x, from.y, to.x, to.y].map((part) => Math.round(part * RADIUS));
  return `M${points[0]} ${points[1]}L${points[2]} ${points[3]}`;
}

function Member({
  position: { manager, x, y },
  shown,
}: {
  readonly position: ManagerRingPosition;
  readonly shown: DashboardState;
}) {
  const progress = shown.managers[shown.cluster.leader ?? ""]?.followers?.[manager.id];
  const isAbove = y < 0;
  const nameY = isAbove ? (progress === undefined ? -34 : -48) : 36;
  // Names at the ring's sides lean outwards, away from its line.
  const nameX = Math.round(x * 38);
  const status = manager.answers ? manager.role : "gone";
  return (
    <g
      class={`member ${status} term${getTermColour(manager.term)}`}
      transform={`translate(${Math.round(x * RADIUS)} ${Math.round(y * RADIUS)})`}
    >
      <circle class="halo" r="20" />
      <circle class="body" r="14" />
      <text x={nameX} y={nameY}>
        {manager.name}
      </text>
      {progress !== undefined && (
        <text class="soft" x={nameX} y={nameY + 17}>
          match {progress.match === 0 ? "unknown" : formatNumber(progress.match)}, next{" "}
          {formatNumber(progress.next)}
        </text>
      )}
    </g>
  );
}

const HELD = {
  committed: "committed",
  open: "stored, not committed yet",
  missing: "missing",
  unknown: "not recorded",
} as const;

function Entries({ shown }: { readonly shown: DashboardState }) {
  const managers = Object.values(shown.managers).sort(compareByName);
  return (
    <section class="entries" tabIndex={0} aria-label="The newest entries">
      <table>
        <thead>
          <tr>
            <th scope="col">Entry</th>
            <th scope="col">Command</th>
            {managers.map(({ id, name }) => (
              <th key={id} scope="col" class="mark">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {listLogEntryRows(shown, ENTRIES).map((entry) => (
            <EntryRow key={`${entry.term} ${entry.index}`} entry={entry} />
          ))}
        </tbody>
      </table>
    </section>
  );
}

function EntryRow({ entry }: { readonly entry: LogEntryRow }) {
  const { index, count, term, held } = entry;
  return (
    <tr class={`term${getTermColour(term)}`}>
      <td title={`term ${term}`}>
        {count > 1 && `${formatNumber(index - count + 1)}–`}
        {formatNumber(index)}
      </td>
      <td>{describeLogEntry(entry)}</td>
      {held.map((how, at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: managers keep their order.
        <td key={at} class="mark">
          <i class={how} title={HELD[how]} />
          <span class="spoken">{HELD[how]}</span>
        </td>
      ))}
    </tr>
  );
}

/** The managers on a ring with the last votes, and the newest entries with who has them. */
import type { Election, ManagerSeat, ShownEntry } from "../model/raft.ts";
import { entriesOf, lastElection, seatsOf } from "../model/raft.ts";
import { colourOfTerm } from "../model/ropes.ts";
import { inNameOrder } from "../model/tables.ts";
import { countText, figure, listText } from "../model/words.ts";
import type { PageManager, State } from "../protocol.ts";
import { RopesView } from "./ropes.tsx";
import { isReplay, replay, state } from "./store.ts";

const RADIUS = 104;
const ENTRIES = 60;

export function RaftScreen() {
  const told = state.value;
  return (
    <>
      <RopesView />
      {told !== undefined && Object.keys(told.managers).length > 0 && (
        <div class="council">
          <section>
            <h2>{electionTitle(told)}</h2>
            <Ring told={told} election={lastElection(told)} />
            <Legend voters={told.cluster.voters} />
          </section>
          <Entries told={told} />
        </div>
      )}
    </>
  );
}

function Legend({ voters }: { readonly voters: number }) {
  const majority = Math.floor(voters / 2) + 1;
  return (
    <p>
      A small dot is a vote, next to the candidate that got it. A hollow one is a refusal. A
      candidate also votes for itself, and needs {majority} of {voters}. Lines join the leader to
      its followers.
    </p>
  );
}

function electionTitle(told: State): string {
  const election = lastElection(told);
  if (election === undefined) {
    return isReplay.value ? "No vote is recorded so far" : "No election since this page was opened";
  }
  const counts = election.counts.map(({ candidate, votes }) => {
    const { name } = told.managers[candidate] ?? told.nodes[candidate] ?? { name: candidate };
    return `${name} got ${countText(votes, "vote")}`;
  });
  const isPartial = (replay.value?.step.unrecorded.length ?? 0) > 0;
  return `Term ${election.term}${isPartial ? ", as recorded" : ""}: ${listText(counts)}`;
}

interface RingProps {
  readonly told: State;
  readonly election: Election | undefined;
}

function Ring({ told, election }: RingProps) {
  const seats = seatsOf(told.managers);
  const seatOf = (id: string): ManagerSeat | undefined =>
    seats.find(({ manager }) => manager.id === id);
  const leader = seatOf(told.cluster.leader ?? "");
  return (
    <svg class="ring" viewBox="-190 -168 380 316" role="img" aria-label="Managers and their votes">
      <circle r={RADIUS} class="orbit" />
      {leader !== undefined &&
        seats
          .filter((seat) => seat !== leader && follows(seat.manager, leader.manager))
          .map((seat) => <path key={seat.manager.id} class="follows" d={line(leader, seat)} />)}
      {election?.votes.map(({ from, to, granted }) => {
        const voter = seatOf(from);
        const candidate = seatOf(to);
        if (voter === undefined || candidate === undefined || voter === candidate) return null;
        const place = { x: mix(candidate.x, voter.x), y: mix(candidate.y, voter.y) };
        const look = granted ? "granted" : "refused";
        const does = granted ? "votes" : "does not vote";
        const colour = `term${colourOfTerm(election.term)}`;
        return (
          <circle
            key={`${from} ${to}`}
            class={`vote ${look} ${colour}`}
            cx={place.x * RADIUS}
            cy={place.y * RADIUS}
            r="6"
          >
            <title>{`${voter.manager.name} ${does} for ${candidate.manager.name}`}</title>
          </circle>
        );
      })}
      {seats.map((seat) => (
        <Member key={seat.manager.id} seat={seat} told={told} />
      ))}
    </svg>
  );
}

function follows(manager: PageManager, leader: PageManager): boolean {
  return manager.answers && manager.follows === leader.id;
}

/**
 * One coordinate of a vote's marker, which lies between candidate and voter, near the candidate.
 */
function mix(candidate: number, voter: number): number {
  return candidate + (voter - candidate) * 0.3;
}

function line(from: ManagerSeat, to: ManagerSeat): string {
  const points = [from.x, from.y, to.x, to.y].map((part) => Math.round(part * RADIUS));
  return `M${points[0]} ${points[1]}L${points[2]} ${points[3]}`;
}

function Member({
  seat: { manager, x, y },
  told,
}: {
  readonly seat: ManagerSeat;
  readonly told: State;
}) {
  const progress = told.managers[told.cluster.leader ?? ""]?.followers?.[manager.id];
  const isAbove = y < 0;
  const nameY = isAbove ? (progress === undefined ? -34 : -48) : 36;
  // Names at the ring's sides lean outwards, away from its line.
  const nameX = Math.round(x * 38);
  const look = manager.answers ? manager.role : "gone";
  return (
    <g
      class={`member ${look} term${colourOfTerm(manager.term)}`}
      transform={`translate(${Math.round(x * RADIUS)} ${Math.round(y * RADIUS)})`}
    >
      <circle class="halo" r="20" />
      <circle class="body" r="14" />
      <text x={nameX} y={nameY}>
        {manager.name}
      </text>
      {progress !== undefined && (
        <text class="soft" x={nameX} y={nameY + 17}>
          match {progress.match === 0 ? "unknown" : figure(progress.match)}, next{" "}
          {figure(progress.next)}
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

function Entries({ told }: { readonly told: State }) {
  const managers = Object.values(told.managers).sort(inNameOrder);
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
          {entriesOf(told, ENTRIES).map((entry) => (
            <EntryRow key={`${entry.term} ${entry.index}`} entry={entry} />
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** In a replay a name may follow the command. It keeps its hyphens. */
function inWords(command: string): string {
  return command.replace(/^\S+/, (kind) => kind.replaceAll("-", " "));
}

function EntryRow({ entry: { index, term, command, held } }: { readonly entry: ShownEntry }) {
  return (
    <tr class={`term${colourOfTerm(term)}`}>
      <td title={`term ${term}`}>{figure(index)}</td>
      <td>{command === "noop" ? `term ${term} begins` : inWords(command)}</td>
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

/** The managers, each with its log as a rope. */
import type { Rope, Strand } from "../model/ropes.ts";
import { colourOfTerm, goneSince, ropesOf } from "../model/ropes.ts";
import { figure, roughAge } from "../model/words.ts";
import { NodeMenu } from "./node-menu.tsx";
import { useSize } from "./size.ts";
import { isReplay, live, second, state } from "./store.ts";

const PLY = 13;
const HEIGHT = 22;

export function RopesView() {
  const { ref, size } = useSize();
  const told = state.value;
  const plies = Math.max(8, Math.floor(((size?.width ?? 800) - 10) / PLY));
  // If the past logs are unknown, the present rows are drawn hidden, so that the page does not jump
  // while the timeline is dragged.
  const isUnknown = told !== live.peek() && Object.keys(told?.managers ?? {}).length === 0;
  const drawn = isUnknown ? live.peek() : told;
  const ropes = drawn === undefined ? undefined : ropesOf(drawn, plies);
  const many = (ropes?.rows.length ?? 0) > 3;
  return (
    <section
      class={`ropes ${many ? "many" : ""} ${isUnknown ? "unknown" : ""}`}
      aria-label="Managers and their logs"
    >
      <div class="measure" ref={ref} />
      {isUnknown && <p>The managers' roles and logs are known only since this page was opened.</p>}
      {ropes?.rows.map((rope) => (
        <Row key={rope.manager.id} rope={rope} />
      ))}
    </section>
  );
}

function Row({ rope }: { readonly rope: Rope }) {
  const { manager, node } = rope;
  const condition = conditionOf(rope);
  const behind = manager.hasEnded !== true && manager.term < (state.value?.cluster.term ?? 0);
  const label = (
    <>
      <b>{manager.name}</b>
      <small>{condition.text}</small>
    </>
  );
  return (
    <div class={`manager ${manager.role} ${condition.kind} term${colourOfTerm(manager.term)}`}>
      <i class="knot" />
      {node === undefined ? (
        <div class="node">{label}</div>
      ) : (
        <NodeMenu node={node} place="rope">
          {label}
        </NodeMenu>
      )}
      <RopeDrawing rope={rope} />
      <div class="number">
        <b>
          {" "}
          <small>entry </small>
          {figure(manager.last)}
        </b>
        <small class={behind ? "behind" : ""}>term {manager.term}</small>
      </div>
    </div>
  );
}

function conditionOf(rope: Rope): { readonly kind: string; readonly text: string } {
  const { manager, node } = rope;
  if (node?.local === "frozen") return { kind: "frozen", text: "frozen" };
  if (node?.local === "cut") return { kind: "cut", text: "cut off" };
  if (manager.hasEnded === true) return { kind: "gone", text: "not recorded" };
  if (!manager.answers)
    return { kind: "gone", text: `gone for ${roughAge(second.value - goneSince(rope))}` };
  // A replay may lack the leader's recording, so a follower's own belief counts there.
  const leader = isReplay.value ? manager.follows : state.value?.cluster.leader;
  const waits = leader === undefined && manager.role === "follower";
  const role = waits ? "no leader" : ROLES[manager.role];
  return { kind: "", text: node?.slow === undefined ? role : `${role}, slowed` };
}

const ROLES = {
  leader: "leader",
  elected: "elected",
  candidate: "candidate",
  "pre-candidate": "asks for votes",
  follower: "follower",
  learner: "learner",
} as const;

export function RopeDrawing({ rope }: { readonly rope: Rope }) {
  const { strands, missing, manager } = rope;
  const next = (strands.at(-1)?.to ?? -1) + 1;
  const length = (next + missing) * PLY + 8;
  return (
    <svg
      class="rope"
      height={HEIGHT}
      width={length}
      role="img"
      aria-label={`${figure(manager.last)} entries, ${figure(missing)} missing`}
    >
      {strands.map((strand) => (
        <path
          key={`${strand.term} ${strand.committed}`}
          class={`term${colourOfTerm(strand.term)} ${strand.committed ? "" : "open"}`}
          d={plies(strand)}
        />
      ))}
      {missing > 0 && <path class="missing" d={plies({ from: next, to: next + missing - 1 })} />}
    </svg>
  );
}

/** Returns an SVG path with one slanted stroke per log entry, which looks like a rope. */
function plies({ from, to }: Pick<Strand, "from" | "to">): string {
  const parts: string[] = [];
  for (let place = from; place <= to; place += 1) {
    parts.push(`M${place * PLY + 5} 16.5c2-3 5-8 7-11`);
  }
  return parts.join("");
}

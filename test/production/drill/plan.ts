/** Draws the drill's steps from a seed. The same seed gives the same sequence on every machine. */
import { SimRandom } from "../../sim/sim-random.ts";
import { ALL, DATABASE_AT } from "../site.ts";

const KINDS = ["reboot", "power-cut", "partition", "lost-majority", "deploy", "upgrade"] as const;
/** How long a fault lasts after the checks during it have passed. */
const HOLD_MS_MAX = 8000;
const OTHERS = ALL.filter((at) => at !== DATABASE_AT);

export interface Step {
  readonly kind: (typeof KINDS)[number];
  /** The server that is rebooted, loses power, or is cut off. */
  readonly at: number;
  /** A partition cuts only the link to this server. */
  readonly peer?: number;
  /** A power cut ends before the other servers can notice it. */
  readonly isBrief?: boolean;
  readonly holdMs: number;
  /** This server's processes must keep running, so that a leak in them shows. */
  readonly spared?: number;
}

export const DRILL_SEED = Number(process.env["SKEIN_DRILL_SEED"] ?? 1);
/** Replaces the plan, to look into a fault: `deploy,reboot:1,partition:1:3,power-cut:2:brief`. */
export const CHOSEN_STEPS = process.env["SKEIN_DRILL_STEPS"]?.split(",").map((text): Step => {
  const [, name, at = DATABASE_AT, peer, brief] =
    /^([a-z-]+)(?::([1-3])(?::([1-3])|:(brief))?)?$/.exec(text) ?? [];
  const kind = KINDS.find((known) => known === name);
  if (kind === undefined) {
    throw new Error(`${text} is no step. Use KIND or KIND:SERVER, with one of ${KINDS.join(", ")}`);
  }
  const step = { kind, at: Number(at), holdMs: 0, isBrief: brief !== undefined };
  return peer === undefined ? step : { ...step, peer: Number(peer) };
});

/** Each kind once. The reboot must fail no request, and the power cut tests the app's pool. */
export function planFirstRound(startsOnLastRelease: boolean): readonly Step[] {
  const random = new SimRandom(DRILL_SEED).fork("first round");
  const steps = KINDS.map((kind) => {
    const at = kind === "power-cut" ? DATABASE_AT : random.pick(kind === "reboot" ? OTHERS : ALL);
    return { kind, at, holdMs: 0 };
  });
  const round = KINDS.flatMap(() => steps.splice(random.below(steps.length), 1));
  if (!startsOnLastRelease) return round;
  // The last release is asked only to survive the loss of a server without the database.
  // Its code runs the first upgrade, and this version's code the second.
  return [
    { kind: "power-cut", at: random.pick(OTHERS), holdMs: 0 },
    ...round.filter(({ kind }) => kind === "upgrade"),
    ...round,
  ];
}

/** The steps after the first round, without end. */
export function* planLaterSteps(): Generator<Step, never> {
  const random = new SimRandom(DRILL_SEED).fork("later steps");
  const spared = random.pick(OTHERS);
  for (;;) {
    const kind = random.pick(KINDS.filter((known) => known !== "upgrade"));
    const at = random.pick(ALL.filter((server) => kind === "partition" || server !== spared));
    const step = { kind, at, holdMs: random.below(HOLD_MS_MAX), spared };
    if (kind === "partition" && random.once(2)) {
      yield { ...step, peer: random.pick(ALL.filter((server) => server !== at)) };
    } else yield { ...step, isBrief: kind === "power-cut" && random.once(3) };
  }
}

export function describeStep({ kind, at, peer, isBrief }: Step): string {
  if (kind === "partition") return `partition of server-${at} from ${describePeer(peer)}`;
  if (kind === "reboot") return `reboot of server-${at}`;
  if (kind === "power-cut") return `${isBrief ? "brief " : ""}power cut of server-${at}`;
  return kind.replace("-", " ");
}

function describePeer(peer: number | undefined): string {
  return peer === undefined ? "the others" : `server-${peer}`;
}

/** Places the names of the faults above the picture's lanes. Pure. */
import { formatFault } from "../plan.ts";
import { type Markup, markup } from "./markup.ts";
import type { FaultSpan } from "./progress.ts";
import type { Period } from "./record.ts";

/** A generous estimate, since the font is the reader's. */
const LETTER_WIDTH = 6.6;
const SLANT_DEGREES = 40;
/** Slanted names that begin closer than this would touch. */
const DISTANCE_MIN = 18;
const NAME_LENGTH_MAX = 44;

export interface NamedRound {
  readonly startedAt: number;
  readonly names: string[];
  readonly hasFailed: boolean;
}

/** They stand above y = 0, and may need more than the width that they were given. */
export interface FaultNames {
  readonly markup: readonly Markup[];
  readonly width: number;
  readonly height: number;
}

export function groupRounds(
  spans: readonly FaultSpan[],
  failures: readonly Period[],
): readonly NamedRound[] {
  const rounds = new Map<number | undefined, NamedRound>();
  for (const { fault, startedAt, endedAt } of spans) {
    const end = endedAt ?? startedAt;
    const hasFailed = failures.some(({ from, to }) => from <= end && startedAt <= to);
    const round = rounds.get(endedAt) ?? { startedAt, names: [], hasFailed };
    rounds.set(endedAt, round);
    round.names.push(formatFault(fault));
  }
  return [...rounds.values()];
}

/** Names are level if all have room, and else slanted. In a crowd, failed rounds keep theirs. */
export function drawFaultNames(
  rounds: readonly NamedRound[],
  toX: (at: number) => number,
  widthMin: number,
): FaultNames {
  const all = rounds.map((round) => ({
    ...round,
    x: toX(round.startedAt),
    text: round.names.join(" + "),
  }));
  const isLevel = all.every(
    ({ x, text }, at) => x + text.length * LETTER_WIDTH < (all[at + 1]?.x ?? widthMin),
  );
  const placed: typeof all = [];
  for (const round of all.toSorted((a, b) => Number(b.hasFailed) - Number(a.hasFailed))) {
    if (placed.some(({ x }) => Math.abs(x - round.x) < DISTANCE_MIN)) continue;
    placed.push(isLevel ? round : { ...round, text: shortenNames(round.names) });
  }

  const degrees = isLevel ? 0 : SLANT_DEGREES;
  const angle = (degrees * Math.PI) / 180;
  const reach = (text: string, share: number) => Math.ceil(text.length * LETTER_WIDTH * share);
  return {
    markup: placed.map(({ x, text, names, hasFailed }) => {
      const style = hasFailed ? markup` fill="#a32000" font-weight="700"` : markup``;
      const place = `translate(${x + (isLevel ? 0 : 4)} -5) rotate(${-degrees})`;
      return markup`<text transform="${place}"${style}>
${text}<title>${names.join(" + ")}</title></text>`;
    }),
    width: Math.max(widthMin, ...placed.map(({ x, text }) => x + reach(text, Math.cos(angle)))),
    height: 20 + Math.max(0, ...placed.map(({ text }) => reach(text, Math.sin(angle)))),
  };
}

function shortenNames([first = "", ...others]: readonly string[]): string {
  const name = first.length > NAME_LENGTH_MAX ? `${first.slice(0, NAME_LENGTH_MAX - 1)}…` : first;
  return others.length > 0 ? `${name} +${others.length}` : name;
}

/** Replaces the values of variables and secrets in free text, such as a program's output. */
import { percentEncode } from "./percent-encode.ts";

/** Shorter values are mostly words and numbers, and masking them would garble the text. */
const MASKED_LENGTH_MIN = 8;
/** A shorter piece beside a cut matches by chance, and tells little. */
const PIECE_LENGTH_MIN = 4;
export const MASK = "********";
/** Stands where Skein has shortened a text. */
const CUT = "…";

/** Ends a line, or stands for a template, which each task fills in differently. */
const PART_SEPARATOR = /[\r\n]|\{\{[^{}]*\}\}/;
/** As in `postgres://app:PASSWORD@db`, `host=db password=PASSWORD` and `"token": "PASSWORD"`. */
const PASSWORD_PATTERNS = [
  /:([^\s:/]+)@/g,
  /:\/\/[^\s:/@]*:([^\s/]+)@/g,
  /:\/\/([^\s:/@]+)@/g,
  /(?:pass|pwd|secret|token|key)\w{0,20}["']? ?[=:] ?["']?([^\s"'&;,]+)/gi,
];

type Span = readonly [start: number, end: number];

export type TextMask = (text: string) => string;

/** The texts that would give a value away: the value, its lines, and the passwords in it. */
export function listRevealingTexts(value: string): readonly string[] {
  const parts = value.split(PART_SEPARATOR);
  // A health check's output is put on one line, and errors quote a text as JSON does.
  const spellings = [toOneLine(value), JSON.stringify(value.trim()).slice(1, -1)];
  const inUrl = percentEncode(value.trim());
  return [value, ...spellings, inUrl, ...parts, ...listPasswords(value)].map((text) => text.trim());
}

/** The passwords in a URL or a list of settings. A program may print a URL's decoded. */
export function listPasswords(text: string): readonly string[] {
  return PASSWORD_PATTERNS.flatMap((pattern) => [...text.matchAll(pattern)]).flatMap(
    ([, password = ""]) => [password, decodePercent(password)],
  );
}

export function toOneLine(text: string): string {
  return text.replaceAll(/[\s\p{Cc}]+/gu, " ").trim();
}

function decodePercent(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/**
 * The mask replaces each of `texts` that is long enough, and what a cut has left of one. A text may
 * have been masked before, with other values. Those masks can split a value too.
 */
export function createTextMask(texts: readonly string[]): TextMask {
  const hidden = [...new Set(texts)].filter(({ length }) => length >= MASKED_LENGTH_MIN);
  return (text) => {
    const masks = findAll(text, MASK);
    const cuts = [...masks, ...findAll(text, CUT)].sort(([a], [b]) => a - b);
    const spans = hidden.flatMap((one) => [...findAll(text, one), ...findPieces(text, cuts, one)]);
    return spans.length === 0 ? text : replaceSpans(text, [...masks, ...spans]);
  };
}

function findAll(text: string, wanted: string): readonly Span[] {
  const spans: Span[] = [];
  for (let at = text.indexOf(wanted); at >= 0; at = text.indexOf(wanted, at + 1)) {
    spans.push([at, at + wanted.length]);
  }
  return spans;
}

function findPieces(text: string, cuts: readonly Span[], value: string): readonly Span[] {
  if (cuts.length === 0) return [];
  const starts = [0, ...cuts.map(([, end]) => end)];
  return starts.flatMap((start, index): readonly Span[] => {
    const end = cuts[index]?.[0] ?? text.length;
    const part = text.slice(start, end);
    if (part.length < PIECE_LENGTH_MIN) return [];

    const isAfterCut = index > 0;
    // A text that was shortened may have lost its end too.
    const isBeforeCut = index < cuts.length || text.includes(CUT);
    if (isAfterCut && isBeforeCut && value.includes(part)) return [[start, end]];
    const spans: readonly Span[] = [
      [start, start + (isAfterCut ? measureOverlap(value, part) : 0)],
      [end - (isBeforeCut ? measureOverlap(part, value) : 0), end],
    ];
    return spans.filter(([from, to]) => to > from);
  });
}

/** The length of the longest piece that ends `first` and begins `second`, or 0. */
function measureOverlap(first: string, second: string): number {
  const opening = second.slice(0, PIECE_LENGTH_MIN);
  const from = Math.max(0, first.length - second.length);
  for (let at = first.indexOf(opening, from); at >= 0; at = first.indexOf(opening, at + 1)) {
    if (second.startsWith(first.slice(at))) return first.length - at;
  }
  return 0;
}

/** Spans that overlap or touch become one mask. */
function replaceSpans(text: string, spans: readonly Span[]): string {
  let masked = "";
  let done = 0;
  for (const [index, [start, end]] of spans.toSorted(([a], [b]) => a - b).entries()) {
    if (index === 0 || start > done) masked += text.slice(done, start) + MASK;
    done = Math.max(done, end);
  }
  return masked + text.slice(done);
}

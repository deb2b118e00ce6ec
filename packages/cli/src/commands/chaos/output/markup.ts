/** Builds XML and HTML in which every inserted text stays text. Pure. */
import { escapeFirst, escapeName } from "@skein/common/control-characters";

/** XML 1.0 cannot hold these, not even as references. With `u`, only a lone surrogate matches. */
const NOT_XML = /[\ud800-\udfff\ufffe\uffff]/gu;

export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

type Insertion = string | number | Markup | readonly Markup[];

/** A template that escapes what it inserts, unless that is itself markup. */
export function markup(parts: TemplateStringsArray, ...values: readonly Insertion[]): Markup {
  return new Markup(String.raw({ raw: parts }, ...values.map(render)));
}

function render(value: Insertion): string {
  if (value instanceof Markup) return value.text;
  if (typeof value === "object") return value.map(render).join("");
  return String(value).split("\n").map(escapeMarkupLine).join("\n");
}

/** Control characters become visible, as in the terminal. */
function escapeMarkupLine(line: string): string {
  return escapeName(line)
    .replaceAll(NOT_XML, escapeFirst)
    .replaceAll(/[&<>"']/g, (found) => `&#${found.charCodeAt(0)};`);
}

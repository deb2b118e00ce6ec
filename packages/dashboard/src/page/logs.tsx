/** The live access log of a service. It scrolls along unless the reader scrolled up. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { openServerStream } from "./connection.ts";
import { connectionState } from "./store.ts";

/** Only this many of the newest characters are kept. */
const TEXT_MAX = 40_000;
const NEAR_PX = 24;

function appendOutput(old: string, added: string): string {
  const text = old + added;
  return text.length > TEXT_MAX ? text.slice(text.indexOf("\n", text.length - TEXT_MAX) + 1) : text;
}

export function LogPanel({ object, access }: { readonly object: string; readonly access: true }) {
  const [text, setText] = useState("");
  const live = connectionState.value.is === "live";
  useEffect(() => {
    if (!live) return undefined;
    setText("");
    const stream = openServerStream("logs", { object, tail: 10, access }, (output) => {
      setText((old) => appendOutput(old, output));
    });
    return stream.close;
  }, [object, live]);
  return (
    <section class="logs" aria-label={`Requests of ${object}`}>
      <h3>Access log</h3>
      <AutoScrollText text={text === "" ? "Nothing yet." : text} />
    </section>
  );
}

export function isScrolledToEnd({ scrollTop, clientHeight, scrollHeight }: Element): boolean {
  return scrollTop + clientHeight > scrollHeight - NEAR_PX;
}

function AutoScrollText({ text }: { readonly text: string }) {
  const pane = useRef<HTMLPreElement>(null);
  const atEnd = useRef(true);
  useLayoutEffect(() => {
    if (atEnd.current) pane.current?.scrollTo(0, pane.current.scrollHeight);
  }, [text]);
  return (
    <pre
      ref={pane}
      tabIndex={0}
      onScroll={({ currentTarget }) => {
        atEnd.current = isScrolledToEnd(currentTarget);
      }}
    >
      {text}
    </pre>
  );
}

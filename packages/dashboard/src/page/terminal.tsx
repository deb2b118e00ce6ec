/** A shell in a task. */
import { useEffect, useRef, useState } from "preact/hooks";
import { openServerStream } from "./connection.ts";
import { showErrorNotice } from "./store.ts";
import type * as Emulator from "./xterm.ts";

const EMULATOR_PATH = "/xterm.js";

export function TerminalView({ task }: { readonly task: string }) {
  const parent = useRef<HTMLDivElement>(null);
  const [emulator, setEmulator] = useState<typeof Emulator>();
  const [session, setSession] = useState(0);
  const [hasEnded, setEnded] = useState(false);
  useEffect(() => void import(EMULATOR_PATH).then(setEmulator, showErrorNotice), []);
  useEffect(() => {
    if (emulator === undefined || parent.current === null) return undefined;
    setEnded(false);
    const terminal = emulator.openEmulator(parent.current);
    const getSize = () => ({ columns: terminal.cols, rows: terminal.rows });
    const stream = openServerStream("terminal", { task, ...getSize() }, (output, isLast) => {
      terminal.write(output);
      setEnded(isLast);
    });
    terminal.onData(stream.send);
    terminal.onResize(() => stream.resize(getSize()));
    return () => {
      stream.close();
      terminal.dispose();
    };
  }, [emulator, task, session]);
  return (
    <>
      <section class="emulator" aria-label={`Terminal in ${task}`}>
        <div ref={parent} />
      </section>
      <div class="toolbar">
        <small role="status">
          {hasEnded ? "The session has ended." : "Shift-Tab moves the focus out of the terminal."}
        </small>
        {hasEnded && (
          <button type="button" class="tool" onClick={() => setSession(session + 1)}>
            Reconnect
          </button>
        )}
      </div>
    </>
  );
}

/** Tries a link to another node, whose end returns every message. */
import type { DialTarget, Link, Network } from "@skein/common/io/network";

/** The time for a link to open and return all messages. */
const ECHO_MS = 3000;

/** `blocked`: not even the peer's kernel answered. `stalled`: the peer may only be busy. */
export type EchoResult = "passed" | "blocked" | "stalled" | "refused";

export function echo(
  network: Network,
  target: DialTarget,
  sizes: readonly number[] = [1],
): Promise<EchoResult> {
  return new Promise((resolve) => {
    const left = [...sizes];
    let link: Link | undefined;
    const next = (): void => {
      const size = left.shift();
      if (size === undefined) finish("passed");
      else link?.send(new Uint8Array(size));
    };
    const finish = (result: EchoResult): void => {
      clearTimeout(timer);
      dial.cancel();
      resolve(result);
    };
    const expire = (): void => finish(link || dial.isConnected?.() ? "stalled" : "blocked");
    const timer = setTimeout(expire, ECHO_MS);
    const dial = network.dial(target, {
      opened: (open) => {
        link = open;
        next();
      },
      message: next,
      closed: ({ kind }) =>
        kind === "timeout" || kind === "unreachable" ? expire() : finish("refused"),
    });
  });
}

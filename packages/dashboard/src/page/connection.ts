/**
 * The one connection of a tab. Changes that come within a frame are drawn together. A hidden tab
 * closes it after a while and costs the cluster nothing; a broken one is opened again.
 */
import { batch } from "@preact/signals";
import type { Deed } from "../model/deeds.ts";
import { findingOf } from "../model/deeds.ts";
import { withChange, withoutPrototypes } from "../model/tables.ts";
import type { Calls, PageChange, PageOutput, ServerMessage, Welcome } from "../protocol.ts";
import { CLOSED } from "../protocol.ts";
import {
  link,
  newest,
  notice,
  remember,
  replay,
  rights,
  serverNow,
  setClock,
  showFailure,
  tell,
} from "./store.ts";

const RETRY_MS = 800;
const HIDDEN_MS = 30_000;
const OUTPUT_MS = { logs: 500, terminal: 50 } as const;
const TOKEN_KEY = "skein-token";

interface Waiting {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
}

let socket: WebSocket | undefined;
let lastId = 0;
const waiting = new Map<number, Waiting>();
const outputs = new Map<number, (output: PageOutput) => void>();
let news: (Welcome | PageChange)[] = [];

/** Moves the token from the URL to session storage, so that it is not shared or kept in history. */
export function takeToken(): void {
  const token = /^#t=([\w-]+)/.exec(location.hash)?.[1];
  if (token === undefined) return;
  sessionStorage.setItem(TOKEN_KEY, token);
  history.replaceState(null, "", location.pathname);
}

export function connectPage(): void {
  if (socket !== undefined) return;
  const opened = new WebSocket(`${location.origin.replace("http", "ws")}/live`);
  socket = opened;
  opened.onopen = () => {
    opened.send(JSON.stringify({ token: sessionStorage.getItem(TOKEN_KEY) ?? "" }));
  };
  opened.onmessage = ({ data }) => receive(JSON.parse(String(data)) as ServerMessage);
  opened.onclose = ({ code }) => {
    if (socket !== opened) return;
    socket = undefined;
    takeNews();
    forgetRequests();
    if (code === CLOSED.token) {
      link.value = { is: "refused" };
      return;
    }
    if (link.value.is === "live") link.value = { is: "lost", since: serverNow() };
    setTimeout(connectPage, RETRY_MS);
  };
}

export function sleepWhenHidden(): void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  document.addEventListener("visibilitychange", () => {
    clearTimeout(timer);
    if (document.hidden) timer = setTimeout(sleep, HIDDEN_MS);
    else if (socket === undefined && link.value.is !== "refused") connectPage();
  });
}

function sleep(): void {
  const open = socket;
  socket = undefined;
  open?.close();
  forgetRequests();
}

function receive(message: ServerMessage): void {
  if (message.kind === "answer") {
    const request = waiting.get(message.id);
    waiting.delete(message.id);
    if (message.ok) request?.resolve(message.value);
    else request?.reject(new Error(message.message));
  } else if (message.kind === "output") {
    outputs.get(message.id)?.(message);
    if (message.end === true) outputs.delete(message.id);
  } else {
    if (news.length === 0) requestAnimationFrame(takeNews);
    news.push(message);
  }
}

function takeNews(): void {
  const messages = news;
  news = [];
  let told = newest.peek();
  batch(() => {
    for (const message of messages) {
      if (message.kind === "welcome") {
        link.value = { is: "live" };
        rights.value = message.rights;
        // A replay stays at its step when the page reconnects.
        if (replay.peek() !== undefined) continue;
        replay.value = message.replay;
        told = withoutPrototypes(message.state);
      } else if (told !== undefined) {
        told = withChange(told, message);
      }
      if (told !== undefined) remember(told, message.now);
    }
    const last = messages.at(-1);
    if (last !== undefined) setClock(last.now);
    if (told !== undefined) tell(told);
  });
}

function forgetRequests(): void {
  for (const { reject } of waiting.values()) reject(new Error("The connection was lost."));
  waiting.clear();
  for (const [id, take] of outputs) take({ kind: "output", id, text: "", end: true });
  outputs.clear();
}

export function ask<Name extends keyof Calls>(
  name: Name,
  args: Calls[Name]["ask"],
): Promise<Calls[Name]["value"]> {
  lastId += 1;
  return send(lastId, { do: name, ...Object(args) }) as Promise<Calls[Name]["value"]>;
}

function send(id: number, request: object): Promise<unknown> {
  return new Promise((resolve, reject) => {
    if (socket?.readyState !== WebSocket.OPEN) {
      reject(new Error("The page has no connection."));
      return;
    }
    waiting.set(id, { resolve, reject });
    socket.send(JSON.stringify({ id, ...request }));
  });
}

export interface Stream {
  send(text: string): void;
  close(): void;
}

/** Passes a log's or terminal's output to `onText` until the stream is closed. */
export function openStream<Name extends "logs" | "terminal">(
  name: Name,
  args: Calls[Name]["ask"],
  onText: (text: string, ended: boolean) => void,
): Stream {
  lastId += 1;
  const id = lastId;
  // Drawing each line of a busy log by itself would leave no time for anything else.
  let gathered: PageOutput[] = [];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const pass = (): void => {
    timer = undefined;
    if (gathered.length === 0) return;
    onText(
      gathered.map(({ text }) => text).join(""),
      gathered.some(({ end }) => end),
    );
    gathered = [];
    timer = setTimeout(pass, OUTPUT_MS[name]);
  };
  outputs.set(id, (output) => {
    gathered.push(output);
    if (timer === undefined) pass();
  });
  send(id, { do: name, ...args }).catch((error: Error) => {
    if (outputs.delete(id)) onText(`${error.message}\n`, true);
  });
  return {
    send: (text) => socket?.send(JSON.stringify({ to: id, text })),
    close: () => {
      clearTimeout(timer);
      if (outputs.delete(id)) socket?.send(JSON.stringify({ to: id, close: true }));
    },
  };
}

/** Runs the deeds in order and shows the result. Returns undefined if one of them failed. */
export async function perform(
  deeds: readonly Deed[],
): Promise<{ finding: string | undefined } | undefined> {
  try {
    let finding: string | undefined;
    for (const deed of deeds) {
      lastId += 1;
      finding = findingOf(deed, await send(lastId, deed.ask));
    }
    const commands = deeds.map(({ command }) => `$ ${command}`).join("; ");
    notice.value = { ok: true, text: finding ?? commands };
    return { finding };
  } catch (error) {
    showFailure(error);
    return undefined;
  }
}

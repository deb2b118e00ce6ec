/**
 * What a reader can do: each deed is one request to the server and one command of a terminal, which
 * is shown beside it.
 */

import type { SentLoad } from "../details.ts";
import type { Calls, PageNode, PageRequest, PageService, State } from "../protocol.ts";
import { inNameOrder } from "./tables.ts";
import { countText, durationText, figure } from "./words.ts";

type WithoutId<Message> = Message extends { readonly id: number } ? Omit<Message, "id"> : never;
export type Ask = WithoutId<Exclude<PageRequest, { readonly do: "logs" | "terminal" }>>;

export interface Deed {
  readonly label: string;
  /** Its effect, in a few words. */
  readonly hint: string;
  readonly command: string;
  readonly ask: Ask;
  /** It breaks something. Its button is red. */
  readonly harms?: true;
}

export function killing({ id, name }: PageNode, label = "Kill"): Deed {
  const hint = "its processes and tasks end at once";
  return {
    label,
    hint,
    command: `skein kill ${word(name)}`,
    ask: { do: "kill", node: id },
    harms: true,
  };
}

export function starting({ id, name }: PageNode, label = "Start"): Deed {
  const hint = "it comes back with its identity and its log";
  return { label, hint, command: `skein start ${word(name)}`, ask: { do: "start", node: id } };
}

function freezing({ id, name }: PageNode): Deed {
  const ask = { do: "freeze", node: id } as const;
  const hint = "it keeps its connections, but stops answering";
  return { label: "Freeze", hint, command: `skein pause ${word(name)}`, ask, harms: true };
}

export function thawing({ id, name }: PageNode, label = "Thaw"): Deed {
  const hint = "it continues where it stopped";
  return { label, hint, command: `skein resume ${word(name)}`, ask: { do: "thaw", node: id } };
}

function cutting({ id, name }: PageNode): Deed {
  const ask = { do: "cut", node: id } as const;
  const hint = "it keeps running, but reaches no other node";
  return {
    label: "Cut off",
    hint,
    command: `skein partition ${word(name)} / rest`,
    ask,
    harms: true,
  };
}

/** The action that cuts all workers off from the managers. Empty if there is no worker. */
export function cuttingWorkers({ nodes }: State): readonly Deed[] {
  const workers = Object.values(nodes).filter(({ role }) => role === "worker");
  if (workers.length === 0) return [];
  const names = workers.sort(inNameOrder).map(({ name }) => word(name));
  const command = `skein partition ${names.join(",")} / rest`;
  const hint = "they keep running, but reach no manager";
  return [{ label: "Cut off the workers", hint, command, ask: { do: "cutWorkers" }, harms: true }];
}

export const HEALING: Deed = {
  label: "Heal the network",
  hint: "ends all partitions and delays",
  command: "skein heal",
  ask: { do: "heal" },
};

export function scaling(service: string, replicas: number, label: string): Deed {
  const command = `skein service scale ${word(service)}=${replicas}`;
  const hint = `to ${countText(replicas, "task")}`;
  return { label, hint, command, ask: { do: "scale", service, replicas } };
}

/** The action that replaces a service's tasks: one by one, or all at once with `blueGreen`. */
export function renewing(service: string, blueGreen?: true): Deed {
  if (blueGreen) {
    return {
      label: "Replace them all at once",
      hint: "a second set starts beside the first",
      command: `skein service update --force --update-order blue-green ${word(service)}`,
      ask: { do: "renew", service, blueGreen },
    };
  }
  const command = `skein service update --force ${word(service)}`;
  const hint = "a rolling update that changes nothing";
  return { label: "Replace its tasks", hint, command, ask: { do: "renew", service } };
}

/** The action that sends a read to one manager only, to show whether it may still answer. */
export function readingDeed({ id, name }: PageNode): Deed {
  const hint = "a read that must not be stale";
  const command = `GET /nodes, from ${name}`;
  return { label: `Ask ${name}`, hint, command, ask: { do: "read", node: id } };
}

export function goingBack(service: string, version: number): Deed {
  return {
    label: "Roll back to it",
    hint: "a rolling update to that version",
    command: `skein service rollback --to ${version} ${word(service)}`,
    ask: { do: "rollback", service, version },
  };
}

/** The action that rebalances the tasks of one service, or of all services if none is named. */
export function spreading(service?: string): Deed {
  const hint = "some move to emptier nodes";
  const command = "skein rebalance --apply";
  if (service === undefined) return { label: "Spread tasks", hint, command, ask: { do: "spread" } };
  const ask = { do: "spread", service } as const;
  return { label: "Spread its tasks", hint, command: `${command} ${word(service)}`, ask };
}

export function undoing(service: string): Deed {
  const command = `skein service rollback ${word(service)}`;
  return {
    label: "Roll back",
    hint: "to the version before",
    command,
    ask: { do: "rollback", service },
  };
}

export function loading({ name, ports }: PageService): Deed {
  return {
    label: "Send requests",
    hint: "GET / at its published port",
    command: `skein load http://127.0.0.1:${ports[0]}/`,
    ask: { do: "load", service: name },
  };
}

export const UNLOADING: Deed = {
  label: "Stop the requests",
  hint: "and count them",
  command: "# Ctrl-C ends skein load",
  ask: { do: "unload" },
};

/** Changes of a node's role and availability. They work in a remote cluster, too. */
export function settingsOf({ id, name, role, availability }: PageNode): readonly Deed[] {
  const drains = availability === "active";
  const promotes = role === "worker";
  return [
    {
      label: drains ? "Drain" : "Activate",
      hint: drains ? "its tasks move to other nodes" : "it takes tasks again",
      command: `skein node update --availability ${drains ? "drain" : "active"} ${word(name)}`,
      ask: { do: drains ? "drain" : "activate", node: id },
    },
    {
      label: promotes ? "Promote" : "Demote",
      hint: promotes ? "it becomes a manager" : "it becomes a worker",
      command: `skein node ${promotes ? "promote" : "demote"} ${word(name)}`,
      ask: { do: promotes ? "promote" : "demote", node: id },
    },
  ];
}

/** The deed's result as a sentence. Undefined if there is nothing to report. */
export function findingOf({ ask }: Deed, value: unknown): string | undefined {
  if (ask.do === "read") {
    const { answered, message } = value as Calls["read"]["value"];
    return answered
      ? "It answered: it still has a majority."
      : `It did not serve the read: ${message}`;
  }
  if (ask.do !== "unload") return undefined;
  const { load } = value as Calls["unload"]["value"];
  return load === undefined ? "The requests had ended already." : loadInWords(load);
}

export function loadInWords({ ok, retried, failed, slowestMs }: SentLoad): string {
  const again = retried === 0 ? "" : `, ${figure(retried)} sent again`;
  const lost = failed === 0 ? "none" : figure(failed);
  const slowest = `The slowest took ${durationText(slowestMs)}.`;
  return `${countText(ok, "request")} answered${again}, ${lost} failed. ${slowest}`;
}

/** What can be done to a node as it is now. Empty where nodes cannot be reached from here. */
export function deedsOf(node: PageNode): readonly Deed[] {
  switch (node.local) {
    case "running":
      return [...(node.slow ? [HEALING] : []), killing(node), freezing(node), cutting(node)];
    case "killed":
      return [starting(node)];
    case "frozen":
      return [thawing(node), killing(node)];
    case "cut":
      return [HEALING, killing(node)];
    default:
      return [];
  }
}

/** The deeds that restore all broken nodes, grouped into start, thaw and heal. */
export function waysBack({ nodes }: State): readonly (readonly Deed[])[] {
  const all = Object.values(nodes).sort(inNameOrder);
  const killed = all.filter((node) => node.local === "killed");
  const frozen = all.filter((node) => node.local === "frozen");
  const ways: (readonly Deed[])[] = [];
  if (killed.length > 0) ways.push(killed.map((node) => starting(node, `Start ${node.name}`)));
  if (frozen.length > 0) ways.push(frozen.map((node) => thawing(node, `Thaw ${node.name}`)));
  if (all.some((node) => node.local === "cut" || node.slow)) ways.push([HEALING]);
  return ways;
}

/** Quotes the text for a shell, if necessary. */
function word(text: string): string {
  return /^[\w./:@=-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

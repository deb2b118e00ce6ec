/** Events in Docker's format: their lines in the stream, and their filters. */
import { type ListFilters, matchesFilter, matchesLabels } from "./filters.ts";

export interface ApiEvent {
  readonly type:
    | "node"
    | "service"
    | "task"
    | "config"
    | "secret"
    | "network"
    | "container"
    | "image"
    | "volume"
    /** Only Skein has this type. Docker's clients print unknown types too. */
    | "bundle";
  readonly action: string;
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  /** Wall milliseconds. */
  readonly at: number;
}

/** The object kinds that events can be filtered by. A kind that has no events matches nothing. */
const KINDS = [
  "service",
  "task",
  "node",
  "config",
  "secret",
  "network",
  "container",
  "bundle",
  "volume",
  "plugin",
  "daemon",
] as const;

export const EVENT_FILTERS = ["type", "event", "scope", "image", "label", ...KINDS] as const;

/** One line of the stream. `timeNano` is beyond 2^53: its digits are put together as text. */
export function formatEventLine(event: ApiEvent): string {
  const isContainer = event.type === "container";
  const { image = "" } = event.attributes;
  const head = JSON.stringify({
    // Older clients read these fields, for containers only.
    ...(isContainer ? { status: event.action, id: event.id, from: image } : {}),
    Type: event.type,
    Action: event.action,
    Actor: { ID: event.id, Attributes: event.attributes },
    scope: getScope(event),
    time: Math.floor(event.at / 1000),
  });
  return `${head.slice(0, -1)},"timeNano":${event.at}000000}\n`;
}

export function matchesEventFilters(event: ApiEvent, filters: ListFilters): boolean {
  const isNamed = (value: string): boolean =>
    event.id.startsWith(value) || event.attributes["name"] === value;
  // The filter "health_status" also matches "health_status: healthy".
  const [action = ""] = event.action.split(":");
  return (
    matchesFilter(filters, "type", (type) => type === event.type) &&
    matchesFilter(filters, "event", (wanted) => wanted === event.action || wanted === action) &&
    matchesFilter(filters, "scope", (scope) => scope === getScope(event)) &&
    matchesFilter(filters, "image", (image) => imageNames(event).includes(image)) &&
    matchesLabels(filters, "label", event.attributes) &&
    KINDS.every((kind) =>
      matchesFilter(filters, kind, (value) => event.type === kind && isNamed(value)),
    )
  );
}

/** The event's image as written, without its digest, and without its tag. */
function imageNames({ attributes }: ApiEvent): readonly string[] {
  const image = attributes["image"];
  if (image === undefined) return [];
  const tagged = image.replace(/@.*/, "");
  return [image, tagged, tagged.replace(/:[^:/]*$/, "")];
}

/** Container events are local to a node. All other events belong to the cluster. */
function getScope(event: ApiEvent): string {
  return event.type === "container" ? "local" : "swarm";
}

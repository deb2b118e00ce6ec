/**
 * Fixed responses for container engine features that a node lacks: empty lists, "not found" for
 * objects that cannot exist, and errors with a reason for actions. Every socket gives the same.
 */
import type { RouteName } from "./routes.ts";

export interface FixedResponse {
  readonly status: number;
  /** An error's message, or the response itself. */
  readonly body: string | object;
}

/** The reason for refusing volume requests on a machine that is in no cluster. */
const VOLUMES = "this node is not part of a cluster\nRun: skein swarm init";

const success = (body: object) => (): FixedResponse => ({ status: 200, body });

/** `message` completes what the CLI prints after "Error response from daemon:". */
const notFound =
  (message: (subject: string) => string) =>
  (subject: string): FixedResponse => ({ status: 404, body: message(subject) });

const unsupported =
  (what: string, reason: string) =>
  (subject: string): FixedResponse => {
    return { status: 501, body: `Cannot ${what.replace("{}", subject)}: ${reason}` };
  };

export const UNSUPPORTED_RESPONSES = {
  "image-list": success([]),
  "image-inspect": notFound((name) => `No such image: ${name}`),
  "image-search": unsupported("search for images", "not supported\nUse the registry's own search."),
  "build-grpc": notFound(() => "page not found"),
  "disk-usage": success({
    LayersSize: 0,
    Images: [],
    Containers: [],
    Volumes: [],
    BuildCache: [],
    BuilderSize: 0,
  }),
  "volume-list": success({ Volumes: [], Warnings: [] }),
  "volume-create": unsupported("create the volume", VOLUMES),
  "volume-inspect": notFound((name) => `get ${name}: no such volume`),
  "volume-update": notFound((name) => `get ${name}: no such volume`),
  "volume-remove": notFound((name) => `get ${name}: no such volume`),
  "volume-prune": success({ VolumesDeleted: [], SpaceReclaimed: 0 }),
  "plugin-list": success([]),
  "plugin-install": unsupported("install a plugin", "plugins are not supported"),
  "plugin-inspect": notFound((name) => `plugin ${JSON.stringify(name)} not found`),
} as const satisfies Partial<Record<RouteName, (subject: string) => FixedResponse>>;

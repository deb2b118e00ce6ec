/** Reads the parameters and headers of `POST /build` and `/build/prune`. Throws `BuildError`. */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { HOST_GATEWAY } from "@skein/common/api/container-mounts";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { BUILD_SECRETS_HEADER } from "@skein/common/dockerfile/request";
import { parseDuration } from "@skein/common/duration";
import { formatImageTag, parseImageReference } from "@skein/common/image/reference";
import { encodeRegistryHeader, findRegistryLogin } from "@skein/common/system/image/registry-login";
import * as v from "valibot";
import type { BuildOptions } from "./protocol.ts";

export interface BuildRequest {
  readonly options: BuildOptions;
  readonly isQuiet: boolean;
  readonly isBuildKit: boolean;
  readonly isTransient: boolean;
  readonly pulls: boolean;
  /** Parameters that were given and have no effect. */
  readonly ignored: readonly string[];
  /** The `X-Registry-Auth` for an image, from the client's logins. */
  authFor(image: string): string | undefined;
}

const IGNORED =
  "memory cpushares cpuquota cpusetcpus cgroupparent shmsize ulimits squash cachefrom outputs";

function parseQuery({ url = "" }: IncomingMessage): URLSearchParams {
  return new URL(url, "http://node").searchParams;
}

export function parseBuildRequest(request: IncomingMessage): BuildRequest {
  const query = parseQuery(request);
  const text = (name: string): string => query.get(name) ?? "";
  const isSet = (name: string): boolean => !/^(|0|no|none|false|null|\[\])$/i.test(text(name));
  // A BuildKit request is built like any other, unless its context has to be fetched by gRPC.
  if (/^(client-session$|upload-request)/.test(text("remote")))
    throw new BuildError("BuildKit is not supported\nSet DOCKER_BUILDKIT=0.");
  const contextId = /^context-\w+$/.exec(text("remote"))?.[0];
  if (isSet("remote") && !contextId)
    throw new BuildError("a remote context is not supported\nBuild from a local directory.");
  if (!/^(linux\/\w+(\/\w+)?)?$/.test(text("platform"))) {
    throw new BuildError(`${text("platform")} is not a platform such as linux/amd64`);
  }
  const header = (name: string): string => String(request.headers[name] ?? "");
  return {
    options: {
      dockerfile: text("dockerfile") || "Dockerfile",
      contextId,
      names: query
        .getAll("t")
        .filter((name) => name !== "")
        .map(parseTag),
      target: text("target"),
      platform: text("platform"),
      args: parseMap("buildargs", text("buildargs"), v.string()),
      labels: parseMap("labels", text("labels"), v.string()),
      secrets: parseMap(BUILD_SECRETS_HEADER, header(BUILD_SECRETS_HEADER), v.string()),
      hosts: query
        .getAll("extrahosts")
        .filter((host) => host !== "")
        .map(parseExtraHost),
      usesCache: !isSet("nocache"),
      network: parseNetworkMode(text("networkmode")),
    },
    isQuiet: isSet("q"),
    isBuildKit: text("version") === "2",
    isTransient: isSet("transient"),
    pulls: isSet("pull"),
    ignored: IGNORED.split(" ").filter(isSet),
    authFor: (image) => {
      const login = findRegistryLogin(request.headers, image);
      return login && encodeRegistryHeader(login);
    },
  };
}

/** Entries with a null value are dropped. */
function parseMap<T>(name: string, json: string, item: v.GenericSchema<T>): Record<string, T> {
  try {
    const map = v.parse(v.record(v.string(), v.nullable(item)), JSON.parse(json || "{}") ?? {});
    return Object.fromEntries(
      Object.entries(map).flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
    );
  } catch {
    throw new BuildError(`${name} is not a JSON object of the expected form`);
  }
}

function parseTag(name: string): string {
  const reference = parseImageReference(name);
  if (reference !== undefined && reference.digest === undefined) return formatImageTag(reference);
  throw new BuildError(`invalid tag "${name}": expected name or name:tag, with a lower-case name`);
}

function parseNetworkMode(mode: string): BuildOptions["network"] {
  if (mode === "host" || mode === "none") return mode;
  if (["", "default", "bridge"].includes(mode)) return "default";
  throw new BuildError(`--network must be default, host or none: a build cannot join ${mode}`);
}

function parseExtraHost(entry: string): BuildOptions["hosts"][number] {
  const [, name = "", address = ""] = /^([\w.-]+)[:=](.*)$/.exec(entry) ?? [];
  if (address === HOST_GATEWAY || isIP(address) !== 0) return { name, address };
  throw new BuildError(`invalid host "${entry}": expected name:address`);
}

export function parseBuildPruneRequest(request: IncomingMessage) {
  const query = parseQuery(request);
  const keepBytes = Number(
    query.get("max-used-space") ?? query.get("reserved-space") ?? query.get("keep-storage"),
  );
  if (!(keepBytes >= 0)) throw new BuildError("keep-storage is not a number of bytes");
  const values = v.union([v.array(v.string()), v.record(v.string(), v.boolean())]);
  const { until, ...others } = parseMap("filters", query.get("filters") ?? "", values);
  // The cache has no labels, so `docker system prune --filter label=…` selects none of it.
  if ("label" in others) return { keepBytes, keepSinceMs: 0 };
  if (Object.keys(others).some((name) => name !== "label!"))
    throw new BuildError("the only supported filter is until");
  if (until === undefined) return { keepBytes };
  const [text = ""] = Array.isArray(until) ? until : Object.keys(until);
  const ageMs = parseDuration(text, "ms");
  if (ageMs === undefined) throw new BuildError(`until=${text} is not a duration such as 24h`);
  return { keepBytes, keepSinceMs: Date.now() - ageMs };
}

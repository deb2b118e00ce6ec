/** `ports`: `[[host:]published:]target[/protocol]` with ranges, or the long form. */
import {
  explainPortAddress,
  formatPortAddressLabel,
  getPortNumbersKey,
  PUBLIC_ADDRESS,
  parsePortAddress,
  parsePortAddressLabel,
  readPortNumbers,
} from "@skein/common/model/port-address";
import type { ComposeField } from "./findings.ts";
import { describeYamlValue, isMap, scalarText } from "./tree.ts";

export interface ComposePort {
  readonly Name?: string;
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort?: number;
  readonly PublishMode: string;
  /** A loopback address, or 0.0.0.0. The Engine API has no such field: see `splitPortAddresses`. */
  readonly HostIP?: string;
}

const ADDRESS_LABEL = "skein.placement.ports";
const LONG_KEYS = ["name", "mode", "target", "published", "protocol", "app_protocol", "host_ip"];
/** Protocol names are case-insensitive, as in Docker. */
const PROTOCOLS = ["tcp", "udp"];
/** Ranges are expanded port by port, so their size is limited. */
const RANGE_MAX = 1000;

const SHORT = new RegExp(
  "^(?:(?<host>\\[[^\\]]*\\]|::1|[^:]*):)??(?:(?<published>[\\d-]*):)?" +
    "(?<target>[\\d-]+)(?:/(?<protocol>\\w+))?$",
);

/**
 * Returns the ports without duplicates, sorted as `docker stack deploy` sorts them, so that their
 * order in the file does not matter.
 */
export function readComposePorts(field: ComposeField): readonly ComposePort[] {
  const ports = new Map<string, ComposePort>();
  const targets = new Map<string, number>();
  for (const item of field.list()) {
    for (const port of isMap(item.tree) ? longForm(item) : shortForm(item)) {
      const { PublishedPort: published = 0, TargetPort: target, Protocol: protocol } = port;
      const outside = `${published}/${protocol}`;
      const other = published === 0 ? undefined : targets.get(outside);
      if (other !== undefined && other !== target) {
        item.reject(`port ${outside} is already published to target ${other}; choose another`);
      }
      targets.set(outside, target);
      const earlier = ports.get(`${outside}:${target}`) ?? port;
      if (getLoopbackAddress(earlier) !== getLoopbackAddress(port)) {
        const own = getLoopbackAddress(earlier) ?? getLoopbackAddress(port);
        item.reject(`a port has one address; keep the entry with ${own} and delete the other`);
      }
      const { HostIP = earlier.HostIP } = port;
      ports.set(`${outside}:${target}`, HostIP === undefined ? port : { ...port, HostIP });
    }
  }
  return [...ports.values()].sort(
    (a, b) =>
      (a.PublishedPort ?? 0) - (b.PublishedPort ?? 0) ||
      a.TargetPort - b.TargetPort ||
      (a.Protocol < b.Protocol ? -1 : Number(a.Protocol > b.Protocol)),
  );
}

export function getLoopbackAddress({ HostIP }: ComposePort): string | undefined {
  return HostIP === PUBLIC_ADDRESS ? undefined : HostIP;
}

/**
 * The ports as the Engine API has them, and the service label that holds their addresses. `written`
 * is the file's own labels. Its entries stay, unless a port has a loopback address.
 */
export function splitPortAddresses(
  all: readonly ComposePort[],
  written: Readonly<Record<string, string>> = {},
): {
  readonly ports: readonly object[];
  readonly labels: Readonly<Record<string, string>>;
} {
  const addressed = all.flatMap((port) =>
    port.HostIP === undefined ? [] : [{ hostAddress: port.HostIP, ...readPortNumbers(port) }],
  );
  const ports = all.map(({ HostIP: _address, ...port }) => port);
  const kept = parsePortAddressLabel(all.some(getLoopbackAddress) ? "" : written[ADDRESS_LABEL]);
  // The manager refuses a label that does not parse.
  if (addressed.length === 0 || !kept.ok) return { ports, labels: {} };
  const listed = new Set(kept.value.map(getPortNumbersKey));
  const added = addressed.filter((port) => !listed.has(getPortNumbersKey(port)));
  return { ports, labels: { [ADDRESS_LABEL]: formatPortAddressLabel([...kept.value, ...added]) } };
}

/** Another address than a loopback one is refused: ignoring it would open the port on more. */
function readAddress(field: ComposeField, written: string): Pick<ComposePort, "HostIP"> {
  if (written === "") return {};
  const address = parsePortAddress(written);
  if (address === undefined) field.reject(explainPortAddress(written));
  return address === undefined ? {} : { HostIP: address };
}

function shortForm(field: ComposeField): readonly ComposePort[] {
  const written = scalarText(field.tree);
  if (written === undefined) {
    field.reject(`must be a port or a map, not ${describeYamlValue(field.tree)}`);
    return [];
  }
  const found = SHORT.exec(written);
  const { host = "", published = "", target = "" } = found?.groups ?? {};
  const protocol = (found?.groups?.["protocol"] ?? "tcp").toLowerCase();
  const targets = range(target);
  if (targets === undefined || !PROTOCOLS.includes(protocol)) {
    field.reject(`must look like 8080:80, 8080:80/udp or 8000-8003:80-83, not ${written}`);
    return [];
  }
  const address = readAddress(field, host);
  const ports = pair(field, { targets, published, protocol, mode: "ingress" });
  return ports.map((port) => ({ ...port, ...address }));
}

function longForm(field: ComposeField): readonly ComposePort[] {
  field.onlyKeys(LONG_KEYS, "a port");
  const target = field.at("target").count();
  const published = field.at("published").text() ?? "";
  const mode = field.at("mode").oneOf(["ingress", "host"]) ?? "ingress";
  const protocol = field.at("protocol").text()?.toLowerCase() ?? "tcp";
  if (!PROTOCOLS.includes(protocol)) field.at("protocol").reject("must be tcp or udp");
  const name = field.at("name").text();
  if (!field.at("app_protocol").isAbsent) {
    field.findings.ignore(field.at("app_protocol").path, "the protocol is detected automatically");
  }
  const address = readAddress(field.at("host_ip"), field.at("host_ip").text() ?? "");
  if (target === undefined || target < 1 || target > 65_535) {
    field.at("target").reject("must be a port from 1 to 65535");
    return [];
  }
  const named = name === undefined ? {} : { Name: name };
  const ports = pair(field, { targets: [target], published, protocol, mode });
  return ports.map((port) => ({ ...named, ...port, ...address }));
}

interface Pairing {
  readonly targets: readonly number[];
  readonly published: string;
  readonly protocol: string;
  readonly mode: string;
}

function pair(
  field: ComposeField,
  { targets, published, protocol, mode }: Pairing,
): readonly ComposePort[] {
  // Port 0, like an absent port, lets the cluster choose.
  const outside = published === "" || published === "0" ? [] : range(published);
  if (Math.max(targets.length, outside?.length ?? 0) > RANGE_MAX) {
    field.reject(`a range has at most ${RANGE_MAX} ports; publish a smaller one`);
    return [];
  }

  const [only] = targets;
  if (outside !== undefined && outside.length > 1 && targets.length === 1 && only !== undefined) {
    // Each port of the range leads to the one target, as in Swarm.
    return outside.map((port) => toPort({ target: only, port, protocol, mode }));
  }
  if (outside === undefined || (outside.length > 0 && outside.length !== targets.length)) {
    field.reject(`published ${published} does not match ${targets.length} target ports`);
    return [];
  }
  return targets.map((target, at) => toPort({ target, port: outside[at], protocol, mode }));
}

interface Pair extends Pick<Pairing, "protocol" | "mode"> {
  readonly target: number;
  readonly port: number | undefined;
}

function toPort({ target, port, protocol, mode }: Pair): ComposePort {
  return {
    Protocol: protocol,
    TargetPort: target,
    ...(port === undefined ? {} : { PublishedPort: port }),
    PublishMode: mode,
  };
}

/** Expands `80` or `80-83`, to one port above the limit at most. Undefined if it is invalid. */
function range(text: string): readonly number[] | undefined {
  const found = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text);
  if (found === null) return undefined;
  const first = Number(found[1]);
  const last = Number(found[2] ?? found[1]);
  if (first < 1 || last > 65_535 || last < first) return undefined;
  return Array.from({ length: Math.min(last - first, RANGE_MAX) + 1 }, (_, at) => first + at);
}

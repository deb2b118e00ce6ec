/** `--mount` and `--volume` of `service create|update` and `run`, as the Engine API's mounts. */
import { InvalidArgumentError } from "commander";
import { parseSizeFlag, splitKeyValue } from "../../shared/flag-parsers.ts";
import { ensureObjectAt, type SpecJson } from "../spec.ts";
import { resolveLogicalPath } from "../workdir.ts";
import { objectListFlag, objectListFlags, type SpecFlag } from "./builders.ts";

const MOUNTS = {
  path: ["TaskTemplate", "ContainerSpec"],
  key: "Mounts",
  name: ["Target"],
};

export const MOUNT_FLAGS: readonly SpecFlag[] = [
  objectListFlag(
    {
      use: "create",
      flags: "-v, --volume <source:target>",
      help: "Mount a volume or host directory, such as data:/data",
    },
    { ...MOUNTS, read: parseShortMount },
  ),
  ...objectListFlags(
    { flags: "--mount", value: "mount", help: "a mount", example: "type=tmpfs,target=/cache" },
    { ...MOUNTS, read: parseLongMount },
  ),
];

/** Parses the syntax of `docker run`: "data:/data", "./site:/site:ro", or "/cache" alone. */
function parseShortMount(value: string): SpecJson {
  const [source = "", target, mode = "rw", ...more] = value.split(":");
  if (target === undefined) return { Type: "volume", Target: source };
  if (more.length > 0 || !["ro", "rw"].includes(mode)) {
    throw new InvalidArgumentError('it must be like "data:/data" or "./site:/site:ro".');
  }
  const isPath = /^[./]/.test(source);
  return {
    Type: isPath ? "bind" : "volume",
    Source: isPath ? resolveLogicalPath(source) : source,
    Target: target,
    ...(mode === "ro" ? { ReadOnly: true } : {}),
  };
}

/** Docker's mount keys. The cluster decides which of them it supports. */
const TEXTS: Readonly<Record<string, readonly string[]>> = {
  type: ["Type"],
  source: ["Source"],
  src: ["Source"],
  target: ["Target"],
  dst: ["Target"],
  destination: ["Target"],
  consistency: ["Consistency"],
  "bind-propagation": ["BindOptions", "Propagation"],
  "volume-subpath": ["VolumeOptions", "Subpath"],
  "image-subpath": ["ImageOptions", "Subpath"],
  "volume-driver": ["VolumeOptions", "DriverConfig", "Name"],
};
const SWITCHES: Readonly<Record<string, readonly string[]>> = {
  readonly: ["ReadOnly"],
  ro: ["ReadOnly"],
  "bind-nonrecursive": ["BindOptions", "NonRecursive"],
  "volume-nocopy": ["VolumeOptions", "NoCopy"],
};
const PAIRS: Readonly<Record<string, readonly string[]>> = {
  "volume-label": ["VolumeOptions", "Labels"],
  "volume-opt": ["VolumeOptions", "DriverConfig", "Options"],
};

/** "type=bind,source=/srv,target=/srv,readonly" */
function parseLongMount(value: string): SpecJson {
  const mount: SpecJson = { Type: "volume" };
  for (const [key, text] of splitFields(value).map(splitKeyValue)) writeKey(mount, key, text);
  return mount;
}

/** Docker reads the value as CSV, so a quoted field may hold commas: `"volume-opt=o=a,b"`. */
function splitFields(value: string): readonly string[] {
  const fields = value.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"(?=,|$)|([^,]*))/g);
  return [...fields].map(([, quoted, plain = ""]) => quoted?.replaceAll('""', '"') ?? plain);
}

function writeKey(mount: SpecJson, key: string, text: string): void {
  const put = (path: readonly string[], value: unknown): void => {
    ensureObjectAt(mount, ...path.slice(0, -1))[path.at(-1) ?? ""] = value;
  };
  const pair = PAIRS[key];
  if (pair !== undefined) {
    const [name, given] = splitKeyValue(text);
    put([...pair, name], given);
  } else if (TEXTS[key] !== undefined) put(TEXTS[key], text);
  else if (SWITCHES[key] !== undefined) put(SWITCHES[key], isOn(key, text));
  else if (key === "tmpfs-size") put(["TmpfsOptions", "SizeBytes"], parseSizeFlag(text));
  else if (key === "tmpfs-mode") put(["TmpfsOptions", "Mode"], octal(text));
  else if (key === "tmpfs-opt") {
    const { Options = [] } = ensureObjectAt(mount, "TmpfsOptions");
    put(["TmpfsOptions", "Options"], [Options, [text.split("=")]].flat());
  } else {
    const keys = [TEXTS, SWITCHES, PAIRS].flatMap((table) => Object.keys(table));
    keys.push("tmpfs-size", "tmpfs-mode", "tmpfs-opt");
    throw new InvalidArgumentError(`unknown key ${key} (choose one of ${keys.join(", ")}).`);
  }
}

function isOn(key: string, text: string): boolean {
  if (["", "true", "1"].includes(text)) return true;
  if (["false", "0"].includes(text)) return false;
  throw new InvalidArgumentError(`${key} must be true or false.`);
}

function octal(text: string): number {
  if (/^[0-7]{1,4}$/.test(text)) return Number.parseInt(text, 8);
  throw new InvalidArgumentError("tmpfs-mode must be octal, such as 1770.");
}

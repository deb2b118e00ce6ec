/**
 * An image's configuration (OCI image-spec, config.md) and the parts that a task inherits. Docker
 * writes null for absent values.
 */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";
import { IMAGE_LAYERS_MAX } from "./limits.ts";
import { formatPlatform } from "./manifest.ts";

const stringList = v.nullish(v.array(v.string()), []);
const optionalString = v.nullish(v.string(), "");
/** Zero means the default. An invalid value becomes zero. */
const amount = v.fallback(v.pipe(v.number(), v.safeInteger(), v.minValue(0)), 0);

const historyEntrySchema = v.object({
  created_by: optionalString,
  author: optionalString,
  comment: optionalString,
});

export const imageConfigSchema = v.object({
  architecture: optionalString,
  os: optionalString,
  created: optionalString,
  config: v.nullish(
    v.object({
      User: optionalString,
      Env: stringList,
      Entrypoint: stringList,
      Cmd: stringList,
      WorkingDir: optionalString,
      StopSignal: optionalString,
      ExposedPorts: v.fallback(v.nullish(v.record(v.string(), v.unknown())), undefined),
      Volumes: v.nullish(v.record(v.string(), v.unknown())),
      Healthcheck: v.nullish(
        v.object({
          Test: stringList,
          Interval: amount,
          Timeout: amount,
          StartPeriod: amount,
          StartInterval: amount,
          Retries: amount,
        }),
      ),
      Labels: v.nullish(v.record(v.string(), v.string()), {}),
    }),
    {},
  ),
  history: v.fallback(v.optional(v.array(historyEntrySchema)), undefined),
  rootfs: v.object({
    /** Digests of the layers unpacked, the lowest first. */
    diff_ids: v.pipe(
      v.array(v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/))),
      v.maxLength(IMAGE_LAYERS_MAX),
    ),
  }),
});
export type ImageConfig = Decoded<typeof imageConfigSchema>;

/**
 * Docker's rule: a custom entrypoint drops the image's arguments, but custom arguments keep the
 * image's entrypoint.
 */
export function resolveImageArgv(
  { config }: ImageConfig,
  requested: { readonly command: readonly string[]; readonly args: readonly string[] },
): readonly string[] {
  if (requested.command.length > 0) return [...requested.command, ...requested.args];
  const args = requested.args.length > 0 ? requested.args : (config.Cmd ?? []);
  return [...(config.Entrypoint ?? []), ...args];
}

const INSTRUCTION = new RegExp(
  "^(ADD|ARG|CMD|COPY|ENTRYPOINT|ENV|EXPOSE|HEALTHCHECK|LABEL|MAINTAINER|ONBUILD|RUN|SHELL|" +
    "STOPSIGNAL|USER|VOLUME|WORKDIR)\\s",
  "i",
);

/**
 * Skein's builder records a step as the bare instruction. BuildKit adds a comment and Kaniko an
 * author, and Docker's classic builder and Buildah record a shell command.
 */
export function isBuiltBySkein({ history }: ImageConfig): boolean {
  const last = history?.at(-1);
  return INSTRUCTION.test(last?.created_by ?? "") && !last?.comment && !last?.author;
}

/** True if the image has `EXPOSE` for this port, or for any port if none is given. */
export function exposesPort({ config }: ImageConfig, port: string | undefined): boolean {
  const ports = Object.keys(config.ExposedPorts ?? {}).map((key) => key.split("/")[0]);
  return port === undefined ? ports.length > 0 : ports.includes(port);
}

/** "linux/amd64" */
export function getImagePlatform({ os, architecture }: ImageConfig): string {
  return formatPlatform({ os: os || "linux", architecture: architecture || "amd64" });
}

/** Converts Node's `process.arch` to the architecture name that images use. */
export function toImageArchitecture(nodeArch: string): string {
  return { x64: "amd64", ia32: "386" }[nodeArch] ?? nodeArch;
}

/** Reads a list such as `Env`. A line without "=" has an empty value. */
export function parseAssignments(lines: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(
    lines.map((line) => [line.replace(/=.*/s, ""), line.replace(/^[^=]*=?/, "")]),
  );
}

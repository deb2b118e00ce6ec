/** Turns a build from the command line or a Compose file into an API request. */
import { BUILD_SECRETS_BYTES_MAX } from "@skein/common/dockerfile/limits";
import { BUILD_SECRETS_HEADER, UPLOADED_DOCKERFILE_NAME } from "@skein/common/dockerfile/request";
import type { BuildContextSource } from "./context.ts";

export interface ImageBuildOptions extends BuildContextSource {
  readonly tags: readonly string[];
  /** It is built for a deploy, so the cluster may evict the image afterwards. */
  readonly isTransient?: boolean;
  readonly args?: Readonly<Record<string, string>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly secrets?: ReadonlyMap<string, Uint8Array>;
  readonly hosts?: readonly string[] | undefined;
  readonly target?: string | undefined;
  readonly network?: string | undefined;
  readonly platform?: string | undefined;
  readonly noCache?: boolean | undefined;
  readonly pull?: boolean | undefined;
}

/** `remote` is the context's id, if the node keeps its files. */
export function buildImageBuildPath(build: ImageBuildOptions, remote = ""): string {
  const query = new URLSearchParams({
    dockerfile: UPLOADED_DOCKERFILE_NAME,
    remote,
    buildargs: JSON.stringify(build.args ?? {}),
    labels: JSON.stringify(build.labels ?? {}),
    target: build.target ?? "",
    networkmode: build.network ?? "",
    platform: build.platform ?? "",
    nocache: build.noCache ? "1" : "0",
    pull: build.pull ? "1" : "0",
    ...(build.isTransient && { transient: "1" }),
  });
  for (const tag of build.tags) query.append("t", tag);
  for (const host of build.hosts ?? []) query.append("extrahosts", host);
  return `/build?${query}`;
}

export function buildSecretHeaders(build: ImageBuildOptions): Record<string, string> {
  const secrets = [...(build.secrets ?? [])];
  if (secrets.reduce((sum, [, data]) => sum + data.length, 0) > BUILD_SECRETS_BYTES_MAX) {
    throw new Error(`the build secrets exceed ${BUILD_SECRETS_BYTES_MAX} bytes in total`);
  }
  const [invalid] = secrets.find(([id]) => !/^[\w./-]+$/.test(id)) ?? [];
  if (invalid !== undefined)
    throw new Error(`invalid secret ID "${invalid}"\nUse letters and digits.`);
  const encoded = secrets.map(([id, data]) => [id, Buffer.from(data).toString("base64")]);
  return { [BUILD_SECRETS_HEADER]: JSON.stringify(Object.fromEntries(encoded)) };
}

/** A container image in a store: its blobs, its platforms and the names that point to it. */
import * as v from "valibot";
import type { BundleId } from "../ids.ts";
import { count, type Decoded, id, shortText, variant } from "../schema.ts";
import { IMAGE_NAMES_MAX } from "./limits.ts";

/**
 * Entries in each list of registry settings: mirrors, insecure registries and CA certificates. The
 * lists are kept in the replicated store.
 */
const REGISTRY_SETTINGS_MAX = 16;
/** Bytes of the PEM certificates of one CA that is trusted for registries. */
const REGISTRY_CA_BYTES_MAX = 16 * 1024;

export const sha256Schema = v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/));
const names = v.pipe(v.array(shortText), v.maxLength(IMAGE_NAMES_MAX));

const blobSchema = v.object({
  mediaType: shortText,
  digest: sha256Schema,
  size: count,
  /**
   * Metadata of a layer's uncompressed content. A layer of any stored image is not checked again.
   */
  layer: v.exactOptional(v.object({ diffId: sha256Schema, bytes: count, entries: count })),
});
export type ImageBlob = Decoded<typeof blobSchema>;

/** The image for one platform. */
const variantSchema = v.object({
  /** "linux/amd64" */
  platform: shortText,
  manifest: sha256Schema,
  /** Docker shows this digest as the image's id. */
  config: sha256Schema,
  /** Bytes of its files, unpacked. */
  bytes: count,
});
export type ImageVariant = Decoded<typeof variantSchema>;

const contentSchema = v.object({
  /** The digest of its manifest or index, as a registry has it. Services pin this. */
  id: sha256Schema,
  /** "nginx:latest", or "nginx@sha256:…" after a pull by digest. No two images share a name. */
  names,
  /** The repositories that it was pulled from or pushed to: "nginx". */
  origins: names,
  /** The platforms that are stored. An index may list more. */
  variants: v.pipe(v.array(variantSchema), v.minLength(1)),
  blobs: v.array(blobSchema),
});
export type ImageContent = Decoded<typeof contentSchema>;

export const imageSchema = v.object({
  ...contentSchema.entries,
  version: count,
  createdAt: count,
  updatedAt: count,
  /** Only deploys have stored it, the last one under this name and at this wall time. */
  transient: v.exactOptional(v.object({ name: shortText, at: count })),
});
export type Image = Decoded<typeof imageSchema>;

const hosts = v.pipe(v.array(shortText), v.maxLength(REGISTRY_SETTINGS_MAX));
export const registrySettingsSchema = v.object({
  /** URLs that are tried in order, instead of Docker Hub. */
  mirrors: hosts,
  /** Registries that may speak plain HTTP or show any certificate: "registry.lan:5000". */
  insecure: hosts,
  /** Certificates in PEM that are trusted in addition to the public authorities. */
  authorities: v.pipe(
    v.array(v.pipe(v.string(), v.maxLength(REGISTRY_CA_BYTES_MAX))),
    v.maxLength(REGISTRY_SETTINGS_MAX),
  ),
});
export type RegistrySettings = Decoded<typeof registrySettingsSchema>;
export const NO_REGISTRY_SETTINGS: RegistrySettings = {
  mirrors: [],
  insecure: [],
  authorities: [],
};

/** An image or a bundle's version, stored at the time `at`, that `node` has no room for. */
export const evictionSchema = v.object({
  action: v.literal("evict"),
  id: sha256Schema,
  bundle: v.exactOptional(id<BundleId>()),
  name: shortText,
  at: count,
  node: shortText,
});

export const imageChangeSchema = variant("action", [
  /** Adds an image, or names and platforms to a known one. Other images lose these names. */
  v.object({
    action: v.literal("put"),
    image: contentSchema,
    isTransient: v.exactOptional(v.literal(true)),
  }),
  /** Takes `names` from the image, and removes it if it has none left and `keep` is false. */
  v.object({ action: v.literal("remove"), id: sha256Schema, names, keep: v.boolean() }),
  v.object({ action: v.literal("configure"), registries: registrySettingsSchema }),
  evictionSchema,
]);
export type ImageChange = Decoded<typeof imageChangeSchema>;

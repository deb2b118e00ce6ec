/** Bounds of container images. */

/** Bytes of an image's configuration, or of a registry's manifest: they are read into memory. */
export const IMAGE_JSON_BYTES_MAX = 4 * 1024 * 1024;
/** Layers of one image: Docker's own bound, and what one overlay mount takes. */
export const IMAGE_LAYERS_MAX = 127;
/** Bytes of an image's unpacked files. Every node that runs the image needs this much space. */
export const IMAGE_BYTES_MAX = 16 * 1024 ** 3;
/** Files, directories and links in all layers of an image: large ones have some 200,000. */
export const IMAGE_ENTRIES_MAX = 1_000_000;
/** Images in one image store. Every snapshot of the cluster's state lists them all. */
export const IMAGES_MAX = 2000;
/** Bytes of all blobs in a store, each counted once: every manager keeps them. */
export const IMAGES_BYTES_MAX = 256 * 1024 ** 3;
/** An unused image without a name is dropped this long after its last change. */
export const DANGLING_IMAGE_RETENTION_MS = 24 * 3_600_000;
/** A node keeps a layer's blob this long after unpacking it, to send it to other nodes. */
export const LAYER_BLOB_RETENTION_MS = 10 * 60_000;
/** Tries of a request that times out, breaks or gets 429 or 5xx, and of a stalled download. */
export const REGISTRY_TRIES_MAX = 4;
/** First pause before a registry request is retried, unless the registry names one. It doubles. */
export const REGISTRY_RETRY_MS = 500;

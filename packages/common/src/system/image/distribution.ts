/** `GET /distribution`: the digest that a name refers to. Clients pin it in a service. */
import type { IncomingHttpHeaders } from "node:http";
import { findImage } from "../../image/catalog.ts";
import { getImagePlatform } from "../../image/config.ts";
import { type BlobDescriptor, manifestsByPlatform } from "../../image/manifest.ts";
import { formatRepository } from "../../image/reference.ts";
import { errorReply, json, type Reply } from "../http/reply.ts";
import {
  computeBlobDigest,
  decodeImageConfig,
  decodeManifestOrIndex,
  readImageDocument,
} from "./documents.ts";
import { ImageError } from "./image-error.ts";
import type { ImageStore } from "./image-store.ts";
import { requireImageName, requireImageReference } from "./pull-push.ts";
import { lookupRemoteImage, type RegistryClient, RegistryRefusal } from "./registry.ts";
import { findRegistryLogin, type RegistryLogin } from "./registry-login.ts";

/** How long a registry is asked whether the tag of a stored image has moved. */
const REGISTRY_CHECK_TIMEOUT_MS = 10_000;

/**
 * Returns the manifest or index that a name refers to. An image that was built or loaded here is
 * used as it is. For a pulled image only the registry can tell. If it denies access the error has
 * status 403, and the stored image must not be deployed. After any other error it may be.
 */
async function resolveRootManifest(
  store: ImageStore,
  name: string,
  login: RegistryLogin | undefined,
): Promise<{ readonly root: Buffer; readonly registry?: RegistryClient }> {
  requireImageName(name); // `host` and bundles are never looked up.
  const reference = requireImageReference(name);
  const { images, registries: settings } = await store.read();
  const found = findImage(images, name);
  if (found === undefined) return lookupRemoteImage(reference, { settings, login });
  const stored = await readImageDocument(store.blob(found.id));
  if (reference.digest !== undefined || !found.origins.includes(formatRepository(reference)))
    return { root: stored };
  const signal = AbortSignal.timeout(REGISTRY_CHECK_TIMEOUT_MS);
  try {
    return await lookupRemoteImage(reference, { settings, login, signal }, stored);
  } catch (error) {
    if (error instanceof RegistryRefusal) {
      const remedy =
        "To deploy the cluster's copy, use --no-resolve-image (stacks: --resolve-image never).";
      throw new ImageError(403, `${error.message}\n${remedy}`);
    }
    if (!signal.aborted) throw error;
    const seconds = REGISTRY_CHECK_TIMEOUT_MS / 1000;
    throw new ImageError(502, `${reference.registry} did not respond within ${seconds} s`);
  }
}

export async function imageDigestReply(
  store: ImageStore,
  { subject, headers }: { readonly subject: string; readonly headers: IncomingHttpHeaders },
): Promise<Reply> {
  try {
    const login = findRegistryLogin(headers, subject);
    const { root: bytes, registry } = await resolveRootManifest(store, subject, login);
    const root = decodeManifestOrIndex(bytes);
    // Given no platform, the docker CLI would keep those of the service's old image.
    const readPlatform = async (config: BlobDescriptor) => {
      const isRemote = registry && !store.files.sizes.has(config.digest);
      const blob = isRemote ? registry.blob(config) : store.blob(config.digest);
      return getImagePlatform(decodeImageConfig(await readImageDocument(blob, config.digest)));
    };
    const platforms =
      "manifests" in root
        ? [...manifestsByPlatform(root).keys()]
        : [await readPlatform(root.config)];
    return json({
      Descriptor: {
        mediaType: root.mediaType,
        digest: computeBlobDigest(bytes),
        size: bytes.length,
      },
      Platforms: platforms
        .map((name) => name.split("/"))
        .map(([os, architecture]) => ({ architecture, os })),
    });
  } catch (error) {
    const { status, message } = ImageError.from(error);
    return errorReply(status, "image-refused", `Cannot find image ${subject}: ${message}`);
  }
}

/** Requests that change names and settings, and move no blobs. */
import { X509Certificate } from "node:crypto";
import * as v from "valibot";
import { isTruthyParameter } from "../../api/query.ts";
import { findImagesById, shortDigest, sumImageBytes } from "../../image/catalog.ts";
import { formatStoredImageName, parseImageReference } from "../../image/reference.ts";
import { type Image, type RegistrySettings, registrySettingsSchema } from "../../model/image.ts";
import { decodeImageDocument, readImageDocument } from "./documents.ts";
import { ImageError } from "./image-error.ts";
import { parseImageFilters, selectImages } from "./image-reads.ts";
import { type ImageRequest, joinImageTag } from "./image-request.ts";
import { type ImageStore, requireImage, selectImageVariant } from "./image-store.ts";
import { requireImageName } from "./pull-push.ts";

export async function tagImage({
  store,
  subject,
  query,
  response,
}: ImageRequest): Promise<undefined> {
  const image = requireImage(await store.read(), subject);
  const name = requireImageName(joinImageTag(query.get("repo"), query.get("tag")));
  if (name.includes("@")) throw new ImageError(400, "a tag cannot have a digest");
  await store.change({ action: "put", image: { ...image, names: [name] } });
  response.statusCode = 201;
}

/** With `force`, an image in use is untagged but not deleted. */
export async function removeImage({ store, subject, query }: ImageRequest): Promise<object> {
  const stored = await store.read();
  const image = requireImage(stored, subject);
  const isForced = isTruthyParameter(query.get("force") ?? undefined);
  const reference = parseImageReference(subject);
  const named = image.names.filter(
    (name) => reference !== undefined && name === formatStoredImageName(reference),
  );
  if (named.length > 0) {
    const keep = isForced && stored.usersOf(image.id).length > 0;
    return remove(store, image, named, keep);
  }
  const id = selectImageVariant(image).config;
  const rows = findImagesById(stored.images, id);
  if (rows.flatMap(({ names }) => names).length > 1 && !isForced) {
    const reason = "image is referenced in multiple repositories";
    throw new ImageError(
      409,
      `conflict: unable to delete ${shortDigest(id)} (must be forced) - ${reason}`,
    );
  }
  const report = [];
  for (const row of rows) report.push(...(await remove(store, row, row.names, false)));
  return report;
}

async function remove(
  store: ImageStore,
  image: Image,
  names: readonly string[],
  keep: boolean,
): Promise<readonly object[]> {
  await store.change({ action: "remove", id: image.id, names, keep });
  const Deleted = selectImageVariant(image).config;
  const isGone = findImagesById((await store.read()).images, Deleted).length === 0;
  return [...names.map((Untagged) => ({ Untagged })), ...(isGone ? [{ Deleted }] : [])];
}

export async function pruneImages(call: ImageRequest): Promise<object> {
  const { store } = call;
  const filters = new Map(parseImageFilters(call, ["dangling", "label", "label!", "until"]));
  const includesNamed =
    filters.get("dangling")?.some((value) => !isTruthyParameter(value)) === true;
  filters.delete("dangling");
  const stored = await store.read();
  const unused = (await selectImages(store, stored, filters))
    .flatMap(({ rows }) => rows)
    .filter(
      ({ id, names }) => (includesNamed || names.length === 0) && stored.usersOf(id).length === 0,
    );
  const report = [];
  for (const image of unused) report.push(...(await remove(store, image, image.names, false)));
  const left = stored.images.filter((image) => !unused.includes(image));
  return {
    ImagesDeleted: report.length === 0 ? null : report,
    SpaceReclaimed: sumImageBytes(stored.images) - sumImageBytes(left),
  };
}

export async function getRegistrySettings({ store }: ImageRequest): Promise<RegistrySettings> {
  return (await store.read()).registries;
}

/** Replaces all settings. */
export async function setRegistrySettings({
  store,
  body,
}: ImageRequest): Promise<RegistrySettings> {
  const registries = decodeImageDocument(
    v.strictObject(registrySettingsSchema.entries),
    await readImageDocument(body),
    "the request",
  );
  const mirror = registries.mirrors.find(
    (url) => url !== "docker.io" && !(/^https?:\/\/[^/@?#]+\/?$/.test(url) && URL.canParse(url)),
  );
  if (mirror !== undefined)
    throw new ImageError(400, `${mirror} is not a valid URL such as https://mirror.example.com`);
  const host = registries.insecure.find(
    (name) => parseImageReference(`${name}/app`)?.registry !== name,
  );
  if (host !== undefined)
    throw new ImageError(400, `${host} is not a registry address such as registry.lan:5000`);
  if (!registries.authorities.every(isCertificate)) {
    throw new ImageError(400, "a CA certificate must be in PEM format, without its private key");
  }
  await store.change({ action: "configure", registries });
  return registries;
}

function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0 && !pem.includes("PRIVATE KEY");
  } catch {
    return false;
  }
}

/** Follows a tag that has moved at its registry, before a service is written. */
import { isContainerImage } from "@skein/common/image/reference";
import * as v from "valibot";
import type { ApiClient } from "../../api/client.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { toCommandError, unwrapResponse } from "../shared/requests.ts";
import { printNotice } from "../shared/target.ts";
import { pullClusterImage } from "./image.ts";
import { LoginHeaders } from "./login-headers.ts";

export const REGISTRY_AUTH_OPTION = [
  "--with-registry-auth",
  "Accepted for compatibility: stored logins are always used",
] as const;

export function addResolveImageFlags(command: SkeinCommand): SkeinCommand {
  return command
    .option("--no-resolve-image", "Use the cluster's image without checking its registry")
    .option(...REGISTRY_AUTH_OPTION);
}

type Headers = Readonly<Record<string, string>>;

/** Returns the headers for the write. The manager needs the login if it has to pull. */
export async function prepareServiceImage(
  api: ApiClient,
  image: string,
  flags: { readonly resolveImage?: boolean },
  what: string,
): Promise<Headers> {
  const headers = new LoginHeaders().forImage(image);
  if (flags.resolveImage !== false && (await hasTagMoved(api, image, headers, what)))
    await pullClusterImage(api, image, headers);
  return headers;
}

/**
 * Compares a stored image with its registry. A rejected login fails the command. Any
 * other failed lookup is a warning, so that services can be deployed during a registry's outage.
 */
export async function hasTagMoved(
  api: ApiClient,
  image: string,
  headers: Headers,
  what: string,
): Promise<boolean> {
  if (!isContainerImage(image) || image.includes("@")) return false;
  const stored = await findStoredDigest(api, image, what);
  // The write pulls an image that the cluster lacks, and fails if it cannot.
  if (stored === undefined) return false;
  const current = await api.call({
    method: "GET",
    path: `/distribution/${image}/json`,
    headers: { ...headers, prefer: "processing" },
  });
  if (current.ok) {
    const schema = v.object({ Descriptor: v.object({ digest: v.string() }) });
    return v.parse(schema, current.value).Descriptor.digest !== stored;
  }
  const { status } = current.error;
  const isLoginRejected = status === 403 && Object.keys(headers).length > 0;
  if (status === 0 || isLoginRejected) throw toCommandError(current.error, what);
  const [reason] = current.error.message.split("\n");
  printNotice(
    `Warning: ${reason}\nUsing the cluster's copy of ${image}, which may be out of date.`,
  );
  return false;
}

/** `image` must be a valid reference. */
export async function findStoredDigest(
  api: ApiClient,
  image: string,
  what: string,
): Promise<string | undefined> {
  const stored = await api.call({ method: "GET", path: `/skein/v1/images/${image}` });
  if (!stored.ok && [404, 501].includes(stored.error.status)) return undefined;
  return v.parse(v.object({ Digest: v.string() }), unwrapResponse(stored, what)).Digest;
}

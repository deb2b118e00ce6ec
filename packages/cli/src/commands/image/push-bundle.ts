/**
 * Pushes a directory to the cluster as a bundle. It sends the least that will do: only the digest,
 * the changes since the last push, or the whole archive.
 */
import { statSync } from "node:fs";
import os from "node:os";
import { basename, resolve } from "node:path";
import { formatBundleReference } from "@skein/common/bundle/reference";
import { digestArchive, packDirectory } from "@skein/common/system/bundle/pack";
import { readUserName } from "@skein/common/system/preflight/read-host";
import type { ApiClient } from "../../api/client.ts";
import { checkResponse, tryCallRoute } from "../../api/typed-call.ts";
import { formatSystemError } from "../../local/paths.ts";
import { createProgressLine } from "../../output/progress.ts";
import { formatSize, plural } from "../../output/text.ts";
import { listBundleFiles } from "../../stack/project-paths/contents.ts";
import type { StampedEntry } from "../../stack/project-paths/entries.ts";
import { isStaticServer } from "../../stack/project-paths/site-files.ts";
import { unwrapResponse } from "../shared/requests.ts";
import { CommandError, printNotice } from "../shared/target.ts";
import { type BundleChanges, findBundleChanges } from "./bundle-changes.ts";

export interface BundlePushOptions {
  readonly name: string;
  readonly directory: string;
  /** What to pack of the directory. By default, all that is not ignored. */
  readonly entries?: readonly StampedEntry[];
  /** The digest of `entries`, if the caller has computed it. */
  readonly digest?: string;
  /** The user's directory, of which `directory` is a built copy. Warnings name it. */
  readonly original?: string | undefined;
  /** What will run in it. If that is the static server, private files are left out. */
  readonly command?: readonly string[];
  readonly quiet?: boolean;
  /** If false, the bundle is removed with the last service that uses it. */
  readonly isPersistent?: boolean;
}

export interface PushedBundle {
  /** `bundle:web@sha256:…` */
  readonly image: string;
  readonly digest: string;
  readonly bytes: number;
  /** False if the cluster already had this version under this name. */
  readonly isNew: boolean;
}

/** `what` completes "Cannot …". */
export async function pushBundle(
  api: ApiClient,
  options: BundlePushOptions,
  what: string,
): Promise<PushedBundle> {
  const { name, directory, quiet = false, isPersistent = false } = options;
  const root = resolve(directory);
  if (statSync(root, { throwIfNoEntry: false })?.isDirectory() !== true) {
    throw new CommandError(`Cannot ${what}: ${root} is not a directory`);
  }
  const progress = createProgressLine(process.stderr, !quiet);
  try {
    const warn = (text: string): void =>
      printNotice(text.replaceAll(directory, () => options.original ?? directory));
    const isSite = isStaticServer(options.command ?? []);
    const entries = options.entries ?? listBundleFiles(directory, warn, isSite);
    progress.update(`Packing ${root}`);
    const pack = (): AsyncIterable<Uint8Array> => packDirectory(root, entries);
    const changes = await findBundleChanges(api, { name, root, entries });
    const by = `${readUserName() ?? process.getuid?.()}@${os.hostname()}`;
    const put = async (known: string) =>
      tryCallRoute(api, "POST /skein/v1/bundles/{id}", {
        id: name,
        body: { Digest: known, By: by, Transient: !isPersistent },
      });

    const digest = options.digest ?? (await findDigest(changes, pack));
    let response = digest === undefined ? undefined : await put(digest);
    if (response === undefined || (!response.ok && response.error.status === 404)) {
      const count = plural(entries.length, "entry", "entries");
      const announce = (size: string) => progress.update(`Uploading ${root} (${count}, ${size})`);
      const sent = await uploadArchive(api, changes, pack, announce);
      // The directory may have changed since it was first packed, so use the upload's digest.
      response = await put(
        unwrapResponse(checkResponse("POST /skein/v1/bundles", sent), what).Digest,
      );
    }
    const { Digest, Size, Changed } = unwrapResponse(response, what);
    changes.remember(Digest);
    return {
      image: formatBundleReference({ name, digest: Digest }),
      digest: Digest,
      bytes: Size,
      isNew: Changed,
    };
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw new CommandError(`Cannot ${what}: ${formatSystemError(error)}`);
  } finally {
    progress.done();
  }
}

type Packer = () => AsyncIterable<Uint8Array>;

/**
 * With the digest, the cluster can tell that it needs no upload, as after a new checkout. It takes
 * reading every file, which is not worth it for an edit.
 */
async function findDigest(changes: BundleChanges, pack: Packer): Promise<string | undefined> {
  if (changes.digest !== undefined) return changes.digest;
  const isEdit = changes.base !== undefined && changes.changedBytes < changes.bytes / 2;
  return isEdit ? undefined : (await digestArchive(pack())).digest;
}

async function uploadArchive(
  api: ApiClient,
  { base, bytes, changedBytes, packDelta }: BundleChanges,
  pack: Packer,
  announce: (size: string) => void,
): ReturnType<ApiClient["upload"]> {
  if (base !== undefined) {
    announce(`${formatSize(changedBytes)} of changes`);
    const delta = { type: "application/octet-stream", content: packDelta, isRepeatable: true };
    const sent = await api.upload(`/skein/v1/bundles?${new URLSearchParams({ base })}`, delta);
    // 404: the base is gone. 400: it is damaged.
    if (sent.ok || (sent.error.status !== 400 && sent.error.status !== 404)) return sent;
  }

  announce(formatSize(bytes));
  const whole = { type: "application/x-tar", bytes, content: pack, isRepeatable: true };
  return api.upload("/skein/v1/bundles", whole);
}

/** Makes a valid service name from the directory's name. */
export function deriveNameFromDirectory(directory: string, fallback = "bundle"): string {
  const name = basename(resolve(directory)).replaceAll(/[^a-zA-Z0-9]+/g, "-");
  return name.replaceAll(/^-+|-+$/g, "").slice(0, 63) || fallback;
}

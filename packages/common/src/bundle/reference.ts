/**
 * Image references that name a bundle: `bundle:web`, optionally with Docker's registry prefix and
 * the digest of one version. Docker sees this as the tag `web` of the image `bundle`.
 */

export interface BundleReference {
  readonly name: string;
  /** "sha256:…". Absent means the name's current version. */
  readonly digest?: string;
}

const REFERENCE =
  /^(?:(?:index\.)?docker\.io\/)?(?:library\/)?bundle:([\w][\w.-]*)(?:@(sha256:[0-9a-f]{64}))?$/;
/** A Docker tag, but shorter, so that a name can serve as an id. */
const NAME = /^\w[\w.-]{0,62}$/;
const DIGEST = /^sha256:[0-9a-f]{64}$/;

/** Returns undefined if the image is not a bundle. */
export function parseBundleReference(image: string): BundleReference | undefined {
  const [, name, digest] = REFERENCE.exec(image) ?? [];
  if (name === undefined) return undefined;
  return digest === undefined ? { name } : { name, digest };
}

/** The bundles that a task needs: the one that it runs in, and those that it mounts. */
export function listProcessBundles(process: {
  readonly image: string;
  readonly mounts?: readonly { readonly kind: string; readonly source: string }[];
}): readonly BundleReference[] {
  const mounted = (process.mounts ?? []).filter(({ kind }) => kind === "image");
  return [process.image, ...mounted.map(({ source }) => source)].flatMap(
    (reference) => parseBundleReference(reference) ?? [],
  );
}

export function formatBundleReference({ name, digest }: BundleReference): string {
  return digest === undefined ? `bundle:${name}` : `bundle:${name}@${digest}`;
}

export function isBundleName(name: string): boolean {
  return NAME.test(name);
}

export function isSha256Digest(text: string): boolean {
  return DIGEST.test(text);
}

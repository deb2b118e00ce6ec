/** Reads the images of services, to warn of a `VOLUME` below a named volume. */
import { listImageVolumeWarnings } from "@skein/common/image/hidden-volumes";
import { parsePinnedImage } from "@skein/common/image/reference";
import type { ServiceSpec } from "@skein/common/model/service";
import { decodeImageConfig } from "@skein/common/system/image/documents";
import { resolveImage } from "@skein/common/system/image/image-reads";
import type { ImageStore } from "@skein/common/system/image/image-store";

/** An image that cannot be read gives no warning: its tasks report that. */
export async function readImageVolumeWarnings(
  images: ImageStore | undefined,
  specs: readonly ServiceSpec[],
): Promise<readonly string[]> {
  const read = async ({ name, task: { process } }: ServiceSpec): Promise<readonly string[]> => {
    const digest = parsePinnedImage(process.image)?.digest;
    if (images === undefined || digest === undefined || process.mounts === undefined) return [];
    const { Config } = await resolveImage(images, digest);
    const config = decodeImageConfig(Buffer.from(Config, "base64"));
    return listImageVolumeWarnings(config, process.mounts).map(
      (text) => `service ${name}: ${text}`,
    );
  };
  return (await Promise.all(specs.map((spec) => read(spec).catch(() => [])))).flat();
}

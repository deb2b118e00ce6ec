/** Dates a volume's archive. It records no time of its own, and a copy of its file has another. */
import { tar } from "@skein/common/system/fs/tar";

/**
 * The last change of a file in it. A migration that began later has left nothing in the archive.
 * Undefined if the library cannot read it: the node's tar decides whether it is valid.
 */
export async function findArchiveTime(chunks: AsyncIterable<Buffer>): Promise<number | undefined> {
  const now = Date.now();
  let newest = 0;
  const extract = tar.extract().on("entry", ({ name, mtime }, content, next) => {
    // A program can give its files any time. One in the future would hide every migration.
    const time = mtime?.getTime() ?? 0;
    if (name.startsWith("_data") && time <= now) newest = Math.max(newest, time);
    content.on("error", () => undefined).on("end", next);
    content.resume();
  });
  const isRead = new Promise<boolean>((resolve) => {
    extract.on("finish", () => resolve(true)).on("error", () => resolve(false));
  });

  for await (const chunk of chunks) {
    if (extract.destroyed || extract.write(chunk)) continue;
    await new Promise<void>((resolve) => {
      const resume = (): void => {
        extract.off("drain", resume).off("close", resume);
        resolve();
      };
      extract.on("drain", resume).on("close", resume);
    });
  }
  extract.end();

  // The library reads whole seconds.
  return (await isRead) && newest > 0 ? newest + 999 : undefined;
}

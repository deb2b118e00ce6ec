/**
 * Unpacks an archive into a read-only directory. Symbolic links are created last, so nothing is
 * written through a link.
 */
import { promises as fs, type PathLike } from "node:fs";
import { dirname, join } from "node:path";
import type { WritePriority } from "../../disk-policy.ts";
import { fail, type Result } from "../../result.ts";
import { requireRoom } from "../fs/disk-space.ts";
import { encodeFileName } from "../fs/file-names.ts";
import type { BlobInfo } from "./pack.ts";
import { readBundleArchive } from "./read-archive.ts";

const WRITABLE = 0o700;
/** Read-only modes: one for directories and programs, one for other files. */
const READ_EXECUTE = 0o555;
const READ = 0o444;

/** `root` must not exist. An error may leave a partial tree there. A `NoRoomError` is thrown. */
export async function unpackBundleArchive(
  source: AsyncIterable<Uint8Array>,
  root: string,
  priority: WritePriority = "normal",
): Promise<Result<BlobInfo, string>> {
  const directories: PathLike[] = [root];
  const links: { readonly path: PathLike; readonly target: string }[] = [];
  await fs.mkdir(root, { mode: WRITABLE });
  let room = Promise.resolve();
  const unpacked = await readBundleArchive(source, async (entry, contents) => {
    const bytes = entry.kind === "file" ? entry.bytes : 0;
    room = requireRoom(dirname(root), { bytes, files: links.length + 1, priority });
    await room;

    const path = encodeFileName(join(root, entry.path));
    if (entry.kind === "link") links.push({ path, target: entry.target });
    else if (entry.kind === "directory") {
      await fs.mkdir(path, { mode: WRITABLE });
      directories.push(path);
    } else await writeFile(path, entry.isExecutable ? READ_EXECUTE : READ, contents);
  });
  // The reader keeps only the message of a refusal.
  await room;
  if (!unpacked.ok) return unpacked;
  try {
    for (const { path, target } of links) await fs.symlink(encodeFileName(target), path);
    for (const path of directories.reverse()) await fs.chmod(path, READ_EXECUTE);
  } catch (error) {
    return fail(String(error));
  }
  return unpacked;
}

async function writeFile(
  path: PathLike,
  mode: number,
  contents: AsyncIterable<Uint8Array>,
): Promise<void> {
  const file = await fs.open(path, "wx", 0o600);
  try {
    for await (const chunk of contents) await file.writeFile(chunk);
    // The mode must not depend on the umask, because a task may run as another user.
    await file.chmod(mode);
  } finally {
    await file.close();
  }
}

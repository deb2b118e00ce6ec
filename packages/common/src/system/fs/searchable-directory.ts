import { chmodSync, existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";

/**
 * Creates a directory and its missing parents so that other users can pass through them, whatever
 * the umask. They cannot list them. Directories that exist keep their modes.
 */
export function makeSearchableDirectory(path: string): void {
  const last = resolve(path);
  // On a frozen file system, mkdir blocks even for a directory that exists.
  if (existsSync(last)) return;
  const first = mkdirSync(last, { recursive: true, mode: 0o711 });
  if (first === undefined) return;
  for (let at = last; at.startsWith(first); at = dirname(at)) chmodSync(at, 0o711);
}

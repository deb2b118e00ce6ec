/** Identifies the files of Node.js that a process runs. */

/**
 * The inodes and paths of the executable files in `/proc/PID/maps`. A package update gives them new
 * inodes, since a running data plane holds the old ones. Each file counts once, because the number
 * of mappings of Node.js differs from one start to the next.
 */
export function parseRuntimeFiles(maps: string): readonly string[] {
  const mappings = maps.match(/(?<= r-xp \S+ \S+ )[1-9].*/g) ?? [];
  return [...new Set(mappings.map((text) => text.replace(/ +/, " ")))].toSorted();
}

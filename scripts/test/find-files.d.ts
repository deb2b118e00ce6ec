/** The files that match any of the globs, sorted. Node.js 20 has no `globSync`. */
export declare function findFiles(...globs: readonly string[]): string[];
/** Paths relative to `root`. In a clone, git decides, since a user may have it ignore more. */
export declare function listProjectFiles(root: string): readonly string[];
export declare function compileGlob(glob: string): RegExp;

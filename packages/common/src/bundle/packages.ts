/**
 * Matches the installed packages in a bundle, and their files. A task's writable copy only links to
 * them. Other names with a leading dot, such as `.cache`, are where tools write.
 */
export const BUNDLE_PACKAGE_PATH = /(^|\/)node_modules\/([^.@]|@[^/]+\/|\.pnpm(\/|$))/;

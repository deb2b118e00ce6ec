/** Bounds of image builds, each with its reason; docs/internals/constants.md lists them. */

/** Bytes of a Dockerfile or a .dockerignore, and of one word with its variables filled in. */
export const DOCKERFILE_BYTES_MAX = 1024 * 1024;
/** Instructions of one Dockerfile: long ones have a few hundred. */
export const DOCKERFILE_STEPS_MAX = 2000;
/** Nesting depth of variables inside the defaults of other variables. Each level uses stack. */
export const DOCKERFILE_NESTING_MAX = 32;
/** Characters of a value or a pattern in `${name#pattern}` and the like: matching is not linear. */
export const DOCKERFILE_MATCH_LENGTH_MAX = 1024;
/** Bytes of a build context, or of one archive or download of ADD, unpacked. */
export const BUILD_CONTEXT_BYTES_MAX = 8 * 1024 ** 3;
/** Bytes of all secrets of one build: they travel in a header of the request. */
export const BUILD_SECRETS_BYTES_MAX = 8 * 1024;
/** Builds that run at once on a node; more wait for their turn. Each is a process of Node.js. */
export const BUILDS_RUNNING_MAX = 4;
/** Bytes of a node's build cache. Above this the least recently used entries are deleted. */
export const BUILD_CACHE_BYTES_MAX = 10 * 1024 ** 3;
/** A build stops when its disk has less free space, so that the node can still write its state. */
export const BUILD_FREE_BYTES_MIN = 512 * 1024 * 1024;
/** Symbolic links followed in one path of COPY or ADD: the kernel's own bound. */
export const BUILD_LINKS_MAX = 40;

/** What Skein adds to Docker's `POST /build`. */

/** The name under which `skein build` sends the Dockerfile. COPY never sees it. */
export const UPLOADED_DOCKERFILE_NAME = ".skein-dockerfile";

/** Lists `[name, stamp]` for the files that the node may keep, or has kept, as JSON. */
export const UPLOADED_STAMPS_NAME = ".skein-stamps";

/** The secrets of a build: a JSON object of values in base64, by id. */
export const BUILD_SECRETS_HEADER = "x-skein-build-secrets";

/** Limits of the data types. Changing one that `apply` uses needs a new command version. */

/** Interval between a worker's heartbeats, unless `--dispatcher-heartbeat` sets another. */
export const HEARTBEAT_MS_DEFAULT = 1000;
/** Addresses that one node's standalone containers hold on overlay networks, in one log entry. */
export const NODE_ATTACHMENTS_MAX = 256;
/** Total length of a standalone container's aliases on an overlay network. Every node gets them. */
export const ATTACHMENT_ALIAS_CHARACTERS_MAX = 1024;
/** Response headers that the labels of one service set or remove. */
export const SERVICE_RESPONSE_HEADERS_MAX = 32;
/** The value of one such header. A content security policy can be long. */
export const RESPONSE_HEADER_VALUE_BYTES_MAX = 4 * 1024;
/** Path prefixes for which one service asks for a password. Each request is compared with all. */
export const PASSWORD_PATHS_MAX = 32;
/** Addresses and prefixes in one service's allow list. Each client is compared with all. */
export const ALLOWED_ADDRESSES_MAX = 500;
/** Domains of one service (label `skein.domain`). Each has a certificate of its own. */
export const SERVICE_DOMAINS_MAX = 20;
/** Certificates of one service (label `skein.tls`); one can name a hundred hosts. */
export const SERVICE_CERTIFICATES_MAX = 16;
/** Names of one image: they are stored in its row. */
export const IMAGE_NAMES_MAX = 1000;
/** Named volumes that a node reports. The cluster learns of further ones only from its tasks. */
export const NODE_VOLUMES_MAX = 2000;

/** Linux's limit for one `NAME=VALUE` of a program, with the final NUL. */
export const SECRET_VARIABLE_BYTES_MAX = 128 * 1024;
/** A task's secret variables together. Linux usually allows 2 MiB for variables and arguments. */
export const SECRET_ENV_BYTES_MAX = 1024 * 1024;

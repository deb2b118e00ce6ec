/** The pages whose examples deploy examples/shop to a server. Paths are below docs/. */

/** It sets the server up, so it runs first. */
export const FIRST_PAGE = "operations/one-server.md";

/** Each begins with the shop as that page has deployed it, and with an empty database. */
export const SHOP_PAGES: readonly string[] = [
  "guides/stacks.md",
  "guides/secrets.md",
  "guides/images.md",
  "guides/https.md",
  "guides/routing.md",
  "guides/health-checks.md",
  "guides/jobs.md",
  "guides/paths.md",
  "guides/networks.md",
  "guides/updates.md",
  "guides/rollbacks.md",
  "guides/staging.md",
  "guides/singletons.md",
  "guides/volumes.md",
  "guides/database.md",
  "operations/logs.md",
  "operations/backup.md",
];

/** It ends with a step that waits, and so is only in its text. */
export const RESTORE_PAGE = "operations/restore.md";

/** It needs a second server, which it then loses, so it runs last. */
export const STANDBY_PAGE = "guides/standby.md";

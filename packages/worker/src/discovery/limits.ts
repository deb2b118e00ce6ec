// Flows of ended tasks
/** How long an ended task's namespace stays, to send queued bytes and to refuse connections. */
export const KERNEL_LINGER_MS = 3000;
/** Connections to a replaced task are reset when its node has been silent for this long since. */
export const REPLACED_TASK_RESET_MS = 30_000;
/** How long the rules know an ended task's address: longer than an idle UDP flow lasts. */
export const ENDED_ADDRESS_MS = 180_000;

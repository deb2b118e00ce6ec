/**
 * A task's second address, which only its own node can use. A connection to it reaches the task
 * from the proxy address (planes/kernel/proxy-address.ts). A task in the node's network, at
 * 127.x.y.z, has no other address than its own.
 */
export function toTaskAlias(address: string): string {
  return address.replace(/^(?!127\.)\d+/, "242");
}

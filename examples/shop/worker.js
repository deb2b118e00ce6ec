import { setTimeout as sleep } from "node:timers/promises";
import { sql } from "./db.js";

let isStopping = false;
process.on("SIGTERM", () => (isStopping = true));

while (!isStopping) {
  const orders = await sql`UPDATE orders SET shipped = true WHERE NOT shipped RETURNING id`;
  for (const { id } of orders) console.log(`Order ${id} is shipped`);
  await sleep(1000);
}
await sql.end();

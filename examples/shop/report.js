import { sql } from "./db.js";

const [{ count }] = await sql`SELECT count(*) FROM orders WHERE shipped`;
console.log(`Orders shipped so far: ${count}`);
await sql.end();

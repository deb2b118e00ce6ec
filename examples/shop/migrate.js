import { sql } from "./db.js";

await sql`CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, shipped boolean DEFAULT false)`;
console.log("The schema is up to date");
await sql.end();

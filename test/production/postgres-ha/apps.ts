/** How a client writes a row through each of the two apps, and how the test reads the rows. */
import { once } from "node:events";
import { type ClientRequest, request } from "node:http";
import { request as requestSecurely } from "node:https";
import { text } from "node:stream/consumers";
import { DOMAIN, type Site } from "../site.ts";

const LEDGER_PORT = 8080;
const REQUEST_MS_MAX = 60_000;

/** `at` is the number of the server that takes the request. */
export interface App {
  /** Returns the number of the row that the app has acknowledged. */
  write(at: number): Promise<number>;
  listRows(at: number): Promise<readonly number[]>;
}

/** Returns the body of the response. Throws unless its status is 200. */
async function send(sent: ClientRequest): Promise<string> {
  const [response] = await once(sent.end(), "response");
  const body = (await text(response)).trim();
  if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${body}`);
  return body;
}

function connectTo(site: Site, at: number) {
  const signal = AbortSignal.timeout(REQUEST_MS_MAX);
  return { host: site.hosts.address(at), agent: false, signal };
}

/** The app in the folder `app`. */
export class LedgerApp implements App {
  readonly #site: Site;
  #nextRow = 1;

  constructor(site: Site) {
    this.#site = site;
  }

  send(at: number, method: string, path: string): Promise<string> {
    return send(request({ ...connectTo(this.#site, at), port: LEDGER_PORT, method, path }));
  }

  async write(at: number): Promise<number> {
    return Number(await this.send(at, "POST", `/${this.#nextRow++}`));
  }

  async listRows(at: number): Promise<readonly number[]> {
    return (await this.send(at, "GET", "/rows")).split(" ").map(Number);
  }
}

/** examples/shop, whose rows are orders. */
export class ShopApp implements App {
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  async write(at: number): Promise<number> {
    const tls = { servername: DOMAIN, ca: this.#site.authority, headers: { host: DOMAIN } };
    const order = { ...connectTo(this.#site, at), ...tls, method: "POST", path: "/orders" };
    const body = await send(requestSecurely(order));
    return Number(/^Order (\d+) is placed$/.exec(body)?.[1]);
  }

  listRows(): Promise<readonly number[]> {
    return this.listOrders("true");
  }

  /** It asks in a task of the app, so it reads the database that the app uses. */
  async listOrders(condition: string): Promise<readonly number[]> {
    const program = `import { sql } from "./db.js";
      const orders = await sql\`SELECT id FROM orders WHERE ${condition}\`;
      console.log(JSON.stringify(orders.map(({ id }) => id)));
      await sql.end();`;
    const node = `node --input-type module -e '${program}'`;
    return JSON.parse(await this.#site.laptop(`skein exec shop_web ${node} 2>/dev/null`));
  }
}

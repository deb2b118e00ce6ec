/** Clients that send numbered POSTs to each server in use. They never send one twice. */
import { once, setMaxListeners } from "node:events";
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { DOMAIN, type Site } from "../site.ts";

const INTERVAL_MS = 200;
/** Longer than the 10 s after which the ingress gives up on a silent node. */
const TIMEOUT_MS = 15_000;
/** Every fourth request opens a new connection. */
const FRESH_EVERY = 4;

export interface Post {
  readonly number: number;
  /** The server that it was sent to. */
  readonly entry: number;
  readonly sentAt: number;
  /** Undefined while it is open. */
  endedAt?: number;
  /** The process that acknowledged it. */
  replica?: string;
  error?: string;
}

interface Client {
  readonly agent: Agent;
  readonly timer: NodeJS.Timeout;
  readonly gone: AbortController;
}

export class Posts {
  readonly all: Post[] = [];
  readonly #site: Site;
  readonly #clients = new Map<number, Client>();

  constructor(site: Site) {
    this.#site = site;
  }

  use(entry: number): void {
    if (this.#clients.has(entry)) return;
    const client: Client = {
      agent: new Agent({ keepAlive: true }),
      timer: setInterval(() => void this.#send(entry, client), INTERVAL_MS),
      gone: new AbortController(),
    };
    setMaxListeners(2 * (TIMEOUT_MS / INTERVAL_MS), client.gone.signal);
    this.#clients.set(entry, client);
  }

  /** Stops using a server, as a load balancer would, and gives up its open requests. */
  leave(entry: number): void {
    const client = this.#clients.get(entry);
    this.#clients.delete(entry);
    clearInterval(client?.timer);
    client?.gone.abort();
    client?.agent.destroy();
  }

  listSince(time: number): readonly Post[] {
    return this.all.slice(this.all.findLastIndex(({ sentAt }) => sentAt < time) + 1);
  }

  async #send(entry: number, { agent, gone }: Client): Promise<void> {
    const post: Post = { number: this.all.length, entry, sentAt: performance.now() };
    this.all.push(post);
    const sent = request({
      host: this.#site.hosts.address(entry),
      servername: DOMAIN,
      // A short-lived certificate expires while there is no leader to renew it.
      rejectUnauthorized: false,
      method: "POST",
      path: `/${post.number}`,
      headers: { host: DOMAIN },
      agent: post.number % FRESH_EVERY === 0 ? false : agent,
    });
    const giveUp = () => sent.destroy(new Error("no response"));
    const timer = setTimeout(giveUp, TIMEOUT_MS);
    gone.signal.addEventListener("abort", giveUp);
    try {
      const [response] = await once(sent.on("error", () => undefined).end("order"), "response");
      const body = (await text(response)).replace(/\s+/g, " ").trim();
      if (response.statusCode === 201) post.replica = body;
      else post.error = `${response.statusCode} ${body}`;
    } catch (error) {
      if (!gone.signal.aborted) post.error = String(error);
    }
    clearTimeout(timer);
    gone.signal.removeEventListener("abort", giveUp);
    post.endedAt = performance.now();
  }
}

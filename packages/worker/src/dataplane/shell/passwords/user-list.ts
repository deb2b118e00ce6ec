/** The users of one value of a secret. A new value gets a new list, and so an empty cache. */
import { createHmac, randomBytes } from "node:crypto";
import type { Htpasswd } from "@skein/common/model/htpasswd";
import type { BasicCredentials } from "../../http/basic-credentials.ts";
import type { PasswordChecker, PasswordResult } from "./password-thread.ts";

/** Correct credentials that are remembered. A client sends them with every request. */
const VERIFIED_CREDENTIALS_MAX = 1024;

export class UserList {
  readonly #users: Htpasswd;
  readonly #checker: PasswordChecker;
  /** Credentials are compared by a keyed digest, so the time of a lookup reveals nothing. */
  readonly #key = randomBytes(32);
  readonly #verified = new Set<string>();
  /** A browser sends many requests at once. They share one check. */
  readonly #pending = new Map<string, Promise<PasswordResult>>();

  constructor(users: Htpasswd, checker: PasswordChecker) {
    this.#users = users;
    this.#checker = checker;
  }

  has(user: string): boolean {
    return this.#users.has(user);
  }

  /** After a promise has resolved to `match`, the same credentials match at once. */
  verify({ user, password }: BasicCredentials, client: string): "match" | Promise<PasswordResult> {
    const digest = createHmac("sha256", this.#key).update(`${user}:${password}`).digest("base64");
    if (this.#verified.has(digest)) return "match";
    const pending = this.#pending.get(digest) ?? this.#check({ user, password }, client, digest);
    this.#pending.set(digest, pending);
    return pending;
  }

  async #check({ user, password }: BasicCredentials, client: string, digest: string) {
    const hash = this.#users.get(user);
    // An unknown user takes as long as the first, so that the time does not reveal who exists.
    const [first = ""] = this.#users.values();
    const result = await this.#checker.check({ password, hash: hash ?? first }, client);
    this.#pending.delete(digest);
    if (result !== "match") return result;
    if (hash === undefined) return "mismatch";
    const [oldest = ""] = this.#verified;
    if (this.#verified.size >= VERIFIED_CREDENTIALS_MAX) this.#verified.delete(oldest);
    this.#verified.add(digest);
    return result;
  }
}

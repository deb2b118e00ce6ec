/**
 * A manager's trial connection to a candidate. A joining machine has no certificate yet, so both
 * ends prove their identity with a pre-shared key, which the candidate has sent over `/ca`.
 */
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:tls";
import type { DialBackRequest } from "../../wire/ca-messages.ts";

/** The wait for the connection, and then for TLS. It allows for one lost packet. */
const DIAL_BACK_STEP_MS = 3000;
/** Node.js ties a pre-shared key to SHA-256. */
const TLS = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" } as const;

/** Listens while `use` runs, which gets the key. Rejects if the port is taken. */
export async function withDialBackListener<T>(
  where: { readonly host: string; readonly port: number },
  use: (key: string) => Promise<T>,
): Promise<T> {
  const key = randomBytes(32).toString("base64");
  const server = createServer({
    ...TLS,
    pskCallback: () => toPsk(key),
    handshakeTimeout: DIAL_BACK_STEP_MS,
  });
  server.on("secureConnection", (socket) => socket.destroy());
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  await once(server.listen(where), "listening");
  return use(key).finally(() => server.close());
}

/** Resolves to the reason if the holder of the key does not answer at that address. */
export function dialBack({
  host,
  port,
  key,
}: NonNullable<DialBackRequest["target"]>): Promise<string | undefined> {
  const pskCallback = () => ({ psk: toPsk(key), identity: "skein" });
  // Without roots, no certificate can take the place of the key.
  const socket = connect({ ...TLS, host, port, pskCallback, ca: [], timeout: DIAL_BACK_STEP_MS });
  return new Promise<string | undefined>((resolve) => {
    socket.on("secureConnect", () => resolve(undefined));
    socket.on("timeout", () => resolve("no response"));
    socket.on("error", ({ syscall, code = "" }: NodeJS.ErrnoException) =>
      resolve(syscall === "connect" ? code : "another program answers there"),
    );
  }).finally(() => socket.destroy());
}

/** OpenSSL limits the length of a key. */
function toPsk(key: string): Buffer {
  return createHash("sha256").update(key).digest();
}

/** Reads the server name from the first bytes of a TLS client (RFC 8446, 4.1.2, and RFC 6066). */

const HANDSHAKE_RECORD = 22;
const SERVER_NAME_EXTENSION = 0;
/** After the headers of the record and the message, the version and the random bytes. */
const SESSION_ID_AT = 5 + 4 + 2 + 32;

/** Empty if the bytes do not hold the whole name. OpenSSL, not this, checks that they are valid. */
export function readServerName(hello: Buffer): string {
  if (hello[0] !== HANDSHAKE_RECORD) return "";

  const readNumber = (at: number, bytes: number): number =>
    at + bytes <= hello.length ? hello.readUIntBE(at, bytes) : Infinity;
  const skipVector = (at: number, lengthBytes: number): number =>
    at + lengthBytes + readNumber(at, lengthBytes);

  const ciphersAt = skipVector(SESSION_ID_AT, 1);
  const compressionsAt = skipVector(ciphersAt, 2);
  let at = skipVector(compressionsAt, 1) + 2;
  while (at < hello.length && readNumber(at, 2) !== SERVER_NAME_EXTENSION) {
    at = skipVector(at + 2, 2);
  }

  // The extension's type and length, the list's length and the name's type come first.
  const nameAt = at + 7;
  const end = skipVector(nameAt, 2);
  return end <= hello.length ? hello.toString("latin1", nameAt + 2, end) : "";
}

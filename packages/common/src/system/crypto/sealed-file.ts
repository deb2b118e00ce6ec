/**
 * A file encrypted with a passphrase. scrypt derives the key, and AES-256-GCM encrypts chunk by
 * chunk, so neither side holds the whole file in memory. This is the STREAM construction of Hoang,
 * Reyhanitabar, Rogaway and Vizár (2015), as used by age and Tink.
 *
 * Invariants:
 *   F1. Every chunk's nonce holds its number and whether it is the last. So chunks cannot be
 *       omitted, swapped or repeated, and a truncated file is refused.
 *   F2. The header has both a checksum and a MAC keyed from the passphrase, which distinguishes a
 *       damaged header from a wrong passphrase.
 *   F3. The header's scrypt cost is checked against a limit first, because the file is untrusted.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  randomBytes,
  timingSafeEqual,
} from "node:crypto";
import { fail, ok, type Result } from "../../result.ts";
import { runScrypt } from "./scrypt.ts";

/** Size of one chunk of an encrypted file. One chunk and its tag are held in memory at a time. */
export const SEALED_FILE_CHUNK_BYTES = 64 * 1024;
/** Scrypt work factor of a new encrypted file: 128 MB and about half a second per guess. */
const SEALED_FILE_SCRYPT_LOG_N = 17;
/**
 * Highest scrypt work factor accepted. At this factor, detecting damage already takes a gigabyte.
 */
const SEALED_FILE_SCRYPT_LOG_N_MAX = 20;

/** Encrypts and decrypts chunks. It does not contain the passphrase. */
export interface SealedFileKey {
  readonly header: Uint8Array;
  readonly key: Uint8Array;
}

export interface SealedFileError {
  readonly code: "not-sealed" | "version" | "damaged" | "passphrase";
  /** Text for the user, to be printed after a colon. */
  readonly reason: string;
}

const MAGIC = Buffer.from("SKEINBAK");
const SEALED_FILE_FORMAT = 1;
const KEY_BYTES = 32;
const SALT_BYTES = 16;
const PREFIX_BYTES = 7;
const TAG_BYTES = 16;
const SUM_BYTES = 32;
/** The offset of each header field. See docs/internals/volumes.md. */
const AT = { version: 8, logN: 12, r: 13, p: 14, salt: 16, prefix: 32, sum: 40, mac: 72 } as const;
export const SEALED_FILE_HEADER_BYTES = AT.mac + SUM_BYTES;
/** scrypt's usual block size and parallelism. */
const R = 8;
const P = 1;
const CIPHER = "aes-256-gcm";
const NO_BYTES = Buffer.alloc(0);

/** Creates a key with a random salt and nonce prefix. */
export async function createSealedFileKey(
  passphrase: string,
  logN = SEALED_FILE_SCRYPT_LOG_N,
): Promise<SealedFileKey> {
  const header = Buffer.alloc(SEALED_FILE_HEADER_BYTES);
  MAGIC.copy(header);
  header.writeUInt32LE(SEALED_FILE_FORMAT, AT.version);
  header.set([logN, R, P], AT.logN);
  randomBytes(SALT_BYTES).copy(header, AT.salt);
  randomBytes(PREFIX_BYTES).copy(header, AT.prefix);
  computeChecksum(header).copy(header, AT.sum);
  const { macKey, key } = await deriveKeys(header, passphrase);
  computeMac(macKey, header).copy(header, AT.mac);
  return { header, key };
}

/** Derives the key of the file that begins with `header`. Fails on a wrong passphrase. */
export async function deriveSealedFileKey(
  header: Uint8Array,
  passphrase: string,
): Promise<Result<SealedFileKey, SealedFileError>> {
  const checked = checkSealedFileHeader(header);
  if (!checked.ok) return checked;
  const bytes = checked.value;
  const { macKey, key } = await deriveKeys(bytes, passphrase);
  if (!timingSafeEqual(computeMac(macKey, bytes), bytes.subarray(AT.mac))) {
    return failWith("passphrase", "wrong passphrase");
  }
  return ok({ header: bytes, key });
}

/** Checks that this version can read the header, without deriving a key. */
export function checkSealedFileHeader(header: Uint8Array): Result<Buffer, SealedFileError> {
  const bytes = Buffer.from(header);
  if (bytes.length < MAGIC.length || !bytes.subarray(0, MAGIC.length).equals(MAGIC)) {
    return failWith("not-sealed", "not a Skein backup file");
  }
  if (bytes.length < SEALED_FILE_HEADER_BYTES)
    return failWith("damaged", "the file is truncated in its header");
  const version = bytes.readUInt32LE(AT.version);
  const isIntact = computeChecksum(bytes).equals(bytes.subarray(AT.sum, AT.mac));
  if (isIntact && version !== SEALED_FILE_FORMAT) {
    return failWith(
      "version",
      `the file has format ${version}, but this version reads format ${SEALED_FILE_FORMAT}`,
    );
  }
  const logN = bytes[AT.logN] ?? 0;
  const isBounded = logN >= 1 && logN <= SEALED_FILE_SCRYPT_LOG_N_MAX; // F3
  if (!isIntact || !isBounded || bytes[AT.r] !== R || bytes[AT.p] !== P) {
    return failWith("damaged", "the file's header is damaged");
  }
  return ok(bytes.subarray(0, SEALED_FILE_HEADER_BYTES));
}

/** Encrypts the content that follows the header. */
export class StreamEncryptor {
  readonly #key: SealedFileKey;
  #waiting: Buffer = NO_BYTES;
  #number = 0;

  constructor(key: SealedFileKey) {
    this.#key = key;
  }

  /** Returns the encrypted chunks that are complete so far. */
  push(bytes: Uint8Array): readonly Buffer[] {
    const chunks: Buffer[] = [];
    this.#waiting = Buffer.concat([this.#waiting, bytes]);
    // A chunk that is exactly full may be the last, which is only known at the end.
    while (this.#waiting.length > SEALED_FILE_CHUNK_BYTES) {
      chunks.push(this.#seal(this.#waiting.subarray(0, SEALED_FILE_CHUNK_BYTES), false));
      this.#waiting = this.#waiting.subarray(SEALED_FILE_CHUNK_BYTES);
    }
    return chunks;
  }

  end(): Buffer {
    return this.#seal(this.#waiting, true);
  }

  #seal(plain: Uint8Array, isLast: boolean): Buffer {
    const cipher = createCipheriv(
      CIPHER,
      this.#key.key,
      buildNonce(this.#key, this.#number, isLast),
    );
    this.#number += 1;
    return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
  }
}

/** Decrypts the content that follows the header. Must not be used after a failure. */
export class StreamDecryptor {
  readonly #key: SealedFileKey;
  #waiting: Buffer = NO_BYTES;
  #number = 0;

  constructor(key: SealedFileKey) {
    this.#key = key;
  }

  push(bytes: Uint8Array): Result<readonly Buffer[], SealedFileError> {
    const chunks: Buffer[] = [];
    this.#waiting = Buffer.concat([this.#waiting, bytes]);
    const size = SEALED_FILE_CHUNK_BYTES + TAG_BYTES;
    while (this.#waiting.length > size) {
      const plain = this.#open(this.#waiting.subarray(0, size), false);
      if (plain === undefined) return this.#damaged();
      chunks.push(plain);
      this.#number += 1;
      this.#waiting = this.#waiting.subarray(size);
    }
    return ok(chunks);
  }

  /** Returns the last chunk. Fails if the file is truncated (F1). */
  end(): Result<Buffer, SealedFileError> {
    const plain = this.#open(this.#waiting, true);
    if (plain !== undefined) return ok(plain);
    const isCut = this.#waiting.length === 0 || this.#open(this.#waiting, false) !== undefined;
    return isCut
      ? failWith("damaged", `the file is truncated at byte ${this.#at()}`)
      : this.#damaged();
  }

  #damaged() {
    return failWith("damaged", `the file is damaged or truncated after byte ${this.#at()}`);
  }

  #at(): number {
    return SEALED_FILE_HEADER_BYTES + this.#number * (SEALED_FILE_CHUNK_BYTES + TAG_BYTES);
  }

  #open(chunk: Buffer, isLast: boolean): Buffer | undefined {
    if (chunk.length < TAG_BYTES) return undefined;
    const nonce = buildNonce(this.#key, this.#number, isLast);
    const decipher = createDecipheriv(CIPHER, this.#key.key, nonce);
    decipher.setAuthTag(chunk.subarray(chunk.length - TAG_BYTES));
    try {
      const body = chunk.subarray(0, chunk.length - TAG_BYTES);
      return Buffer.concat([decipher.update(body), decipher.final()]);
    } catch {
      return undefined;
    }
  }
}

/** F1: prefix (7 bytes), number (4), last (1). */
function buildNonce({ header }: SealedFileKey, number: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(PREFIX_BYTES + 5);
  nonce.set(header.subarray(AT.prefix, AT.prefix + PREFIX_BYTES));
  nonce.writeUInt32BE(number, PREFIX_BYTES);
  nonce[PREFIX_BYTES + 4] = isLast ? 1 : 0;
  return nonce;
}

function computeChecksum(header: Buffer): Buffer {
  return createHash("sha256").update(header.subarray(0, AT.sum)).digest();
}

function computeMac(macKey: Uint8Array, header: Buffer): Buffer {
  return createHmac("sha256", macKey).update(header.subarray(0, AT.sum)).digest();
}

async function deriveKeys(
  header: Buffer,
  passphrase: string,
): Promise<{ macKey: Buffer; key: Buffer }> {
  const salt = header.subarray(AT.salt, AT.salt + SALT_BYTES);
  const N = 2 ** (header[AT.logN] ?? 0);
  // Twice what scrypt needs, because Node.js adds some overhead when it checks the limit.
  const options = { N, r: R, p: P, maxmem: 256 * N * R };
  const derived = await runScrypt(passphrase.normalize("NFC"), salt, 2 * KEY_BYTES, options);
  return { macKey: derived.subarray(0, KEY_BYTES), key: derived.subarray(KEY_BYTES) };
}

function failWith(code: SealedFileError["code"], reason: string) {
  return fail<SealedFileError>({ code, reason });
}

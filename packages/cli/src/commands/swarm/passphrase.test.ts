import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deriveBackupKey } from "@skein/common/system/backup/backup-file";
import { createSealedFileKey } from "@skein/common/system/crypto/sealed-file";
import { expect } from "chai";
import { readNewPassphrase, readPassphraseCandidates } from "./passphrase.ts";

describe("a passphrase file", () => {
  const WORDS = "plum tree in the caf\u00e9";
  let directory = "";

  function write(bytes: Buffer | string) {
    const file = join(directory, "passphrase.txt");
    fs.writeFileSync(file, bytes);
    return { file, what: "back up" };
  }
  const failure = (read: Promise<unknown>): Promise<string> =>
    read.then(
      () => expect.fail("it was accepted"),
      (error: Error) => error.message,
    );

  /** Whether the file opens a backup that has this passphrase. */
  async function opens(bytes: Buffer, passphrase: string): Promise<boolean> {
    const backup = join(directory, "cluster.bak");
    fs.writeFileSync(backup, (await createSealedFileKey(passphrase, 4)).header);
    return (await deriveBackupKey(backup, () => readPassphraseCandidates(write(bytes)))).ok;
  }
  const readAsEarlierReleases = (bytes: Buffer) => bytes.toString().split(/\r?\n/)[0] ?? "";

  before(() => {
    directory = fs.mkdtempSync(join(tmpdir(), "skein-passphrase-"));
  });
  after(() => fs.rmSync(directory, { recursive: true }));

  const encodings = {
    "UTF-8": (text: string) => Buffer.from(text),
    "UTF-8 with a byte order mark": (text: string) => Buffer.from(`\ufeff${text}`),
    "UTF-16LE": (text: string) => Buffer.from(`\ufeff${text}`, "utf16le"),
    "UTF-16BE": (text: string) => Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
  };
  for (const [name, encode] of Object.entries(encodings)) {
    it(`in ${name} gives the visible line, and opens what earlier releases made`, async () => {
      for (const end of ["", "\n", "\r\n", "\r", "\r\na second line\r\n"]) {
        const bytes = encode(WORDS + end);
        expect(await readNewPassphrase(write(bytes))).to.equal(WORDS);
        expect(await opens(bytes, WORDS)).to.equal(true);
        expect(await opens(bytes, readAsEarlierReleases(bytes))).to.equal(true);
        expect(await opens(bytes, "other words")).to.equal(false);
      }
    });
  }

  const refused = [
    [Buffer.from(`${WORDS}\n`, "latin1"), /is not UTF-8.*\nKeep a copy of the file/],
    [Buffer.from("plum tree\n", "utf16le"), /has a zero character.*\nKeep a copy of the file/],
    [Buffer.from("9f8a01ffc37e", "hex"), /is not UTF-8/],
    [Buffer.from("\ufeff\n"), /passphrase.txt is empty$/],
  ] as const;
  for (const [bytes, reason] of refused) {
    it(`of the bytes ${bytes.toString("hex", 0, 4)}… opens backups, but makes none`, async () => {
      expect(await failure(readNewPassphrase(write(bytes)))).to.match(reason);
      expect(await opens(bytes, readAsEarlierReleases(bytes))).to.equal(true);
    });
  }

  it("is refused if it is empty or large", async () => {
    for (const read of [readNewPassphrase, readPassphraseCandidates]) {
      expect(await failure(read(write("\n")))).to.match(/^Cannot back up: .* is empty$/);
      expect(await failure(read(write("a".repeat(4097))))).to.include("larger than 4096 bytes");
    }
  });
});

import { expect } from "chai";
import * as fc from "fast-check";
import { derivePathName } from "./decide.ts";
import type { PathEntry } from "./entries.ts";
import { guessPathKind, isKeyFile } from "./guess.ts";
import { PATH_BUNDLE_BYTES_MAX } from "./limits.ts";
import { escapeListItem, parsePathKinds, readComposeMount, toPathKey } from "./uses.ts";

const PEM = `-----BEGIN EC PRIVATE KEY-----\n${"A".repeat(64)}\n`;

/** `files` is a directory's files, the size of a single file, or undefined for a missing path. */
function guess(mount: string, files?: readonly string[] | number): string {
  const use = { ...readComposeMount(mount), service: "a", index: 0, isContainer: true };
  const key = toPathKey(use.source);
  const entry = (path: string, kind: PathEntry["kind"], bytes: number): PathEntry => {
    const isKey = kind === "file" && isKeyFile(`${key}/${path}`, "");
    return { path, kind, bytes, isKey, mode: 0o644, uid: 0, gid: 0, modifiedMs: 0, detail: "" };
  };
  const entries =
    typeof files === "object"
      ? [entry("", "directory", 0), ...files.map((name) => entry(name, "file", 1))]
      : [files ?? []].flat().map((bytes) => entry("", "file", bytes));
  return guessPathKind({ key, source: `/p/${key}`, uses: [use] }, { entries, isTruncated: false });
}

describe("the guessed kind of a path", () => {
  const cases: readonly (readonly [string, string, (readonly string[] | number)?])[] = [
    ["config", "./site.conf:/etc/site.conf:ro", 9],
    ["config", "./nginx.conf:/nginx.conf", 9],
    ["config", "./roles.sql:/docker-entrypoint-initdb.d/99-roles.sql:Z", 9],
    ["config", "./daemon.json:/etc/app/daemon.json", 9],
    ["config", "./logo.png:/www/logo.png:ro", 9],
    ["secret", "./.env:/app/.env", 9],
    ["secret", "./tls.key:/certs/tls.key:ro", 9],
    ["bundle", "./geo.mmdb:/geo.mmdb:ro", 5_000_000],
    ["bundle", "./html:/usr/share/nginx/html:ro", ["index.html", "a.png"]],
    ["bundle", "./certs:/certs:ro", ["tls.crt", "tls.key"]],
    ["bundle", "./dags:/opt/airflow/dags", ["etl.py", "README.md"]],
    ["bundle", "./db:/docker-entrypoint-initdb.d", ["schema.sql"]],
    ["bundle", "./caddy:/etc/caddy", ["Caddyfile", "snippets/Logging"]],
    ["bundle", "./nginx:/etc/nginx/templates", ["default.conf.template"]],
    ["volume", "./nginx:/etc/nginx/conf.d", ["site.conf", "templates/site.conf.j2"]],
    ["volume", "./missing:/etc/app:ro"],
    ["volume", "./empty:/etc/app:ro", []],
    ["volume", "./dags:/opt/airflow/dags", [".gitkeep"]],
    ["volume", "./db.sqlite:/app/db.sqlite", 9],
    ["volume", "./db.sqlite:/app/db.sqlite:ro", 9],
    ["volume", "./acme.json:/etc/traefik/acme.json", 9],
    ["volume", "./settings.json:/app/settings.json", 9],
    ["volume", "./config.yml:/app/config.yml", 0],
    ["volume", "./searxng:/etc/searxng:rw", ["settings.yml"]],
    ["volume", "./config:/config", ["configuration.yaml"]],
    ["volume", "./pihole:/etc/pihole", ["pihole.toml", "gravity.db"]],
    ["volume", "./le:/etc/letsencrypt", ["renewal/a.conf", "archive/privkey1.pem"]],
    ["volume", "./data:/etc/linkding/data", ["settings.yml"]],
    ["volume", "./backups:/scripts", ["monday.sql"]],
    ["volume", "~/Music:/library:ro", ["a.flac"]],
    ["volume", "./wordpress:/var/www/html", ["index.php"]],
    ["volume", "./model.bin:/model.bin:ro", PATH_BUNDLE_BYTES_MAX + 1],
  ];
  for (const [kind, mount, files] of cases) {
    it(`is ${kind} for ${mount} with ${JSON.stringify(files)}`, () => {
      expect(guess(mount, files)).to.equal(kind);
    });
  }
});

describe("a key file", () => {
  it("is known by its name", () => {
    const keys = ".env .env.local db.env a.key privkey.pem id_ed25519 .htpasswd db_password.txt";
    for (const name of [...keys.split(" "), "secrets/db", ".docker/config.json"]) {
      expect(isKeyFile(`/p/${name}`, ""), name).to.equal(true);
    }
    for (const name of ["cert.pem", "id_rsa.pub", "reset_password.py", "environment.yml"]) {
      expect(isKeyFile(`/p/${name}`, ""), name).to.equal(false);
    }
  });

  it("is known by a private key anywhere in it, but not by a mention of one", () => {
    fc.assert(
      fc.property(fc.string(), fc.string(), (before, after) => {
        expect(isKeyFile("/p/a.txt", `${before}${PEM}${after}`)).to.equal(true);
      }),
    );
    expect(isKeyFile("/p/account.json", JSON.stringify({ private_key: PEM }))).to.equal(true);
    expect(isKeyFile("/p/pem.js", 'startsWith("-----BEGIN PRIVATE KEY-----")')).to.equal(false);
  });
});

describe("the label skein.paths", () => {
  it("takes any spelling of a path, and a kind for all others", () => {
    const parsed = parsePathKinds("conf/=bundle, ~/a/../b=volume,bind");
    const kinds = { "./conf": "bundle", "~/b": "volume", "": "bind" };
    expect(parsed.ok && Object.fromEntries(parsed.value)).to.deep.equal(kinds);
    expect(parsePathKinds("./a=disk")).to.have.property("error").that.includes("./data=volume");
  });

  it("can name every path, and never throws", () => {
    fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom(..."ab,%2C5=./~") }), (text) => {
        parsePathKinds(text);
        const key = toPathKey(`./${text}`);
        const parsed = parsePathKinds(`${escapeListItem(key)}=volume`);
        expect(parsed.ok && [...parsed.value]).to.deep.equal([[key, "volume"]]);
      }),
    );
  });
});

describe("the name of a path", () => {
  it("is valid for a config, and differs between paths", () => {
    const stacks = fc.integer({ min: 1, max: 41 }).map((length) => "s".repeat(length));
    const keys = fc.string({ unit: "binary", maxLength: 120 });
    fc.assert(
      fc.property(stacks, keys, (stack, key) => {
        const name = derivePathName(stack, `./${key}/a`);
        expect(`${stack}_${name}-999`).to.match(/^[a-z0-9][\w.-]{1,63}$/);
        expect(name).not.to.equal(derivePathName(stack, `./${key}-a`));
      }),
    );
  });

  it("never changes, because it finds the volume again", () => {
    expect(derivePathName("app", "./data")).to.equal("data-c2bbd0a0");
  });
});

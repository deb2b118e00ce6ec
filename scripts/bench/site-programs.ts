/** The programs of a small site: a gallery, a shop with its database, and nginx for comparison. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";

export const SITE_PORTS = { gallery: 3001, shop: 3002 } as const;
export type SiteApp = keyof typeof SITE_PORTS;
export const PHOTO_BYTES = 500_000;

/** Matches the command lines of the proxies. */
export const PROXY_COMMAND = /^nginx: |^[^\0]*node\0.*dataplane-process/;
/** Matches those of the other programs that never end by themselves. */
export const SERVER_COMMAND =
  /^(gallery|shop|[^\0]*\/postgres)\0|^[^\0]*node\0.*skein-(worker|manager)/;

const GALLERY = `process.title = "gallery";
const photo = Buffer.alloc(${PHOTO_BYTES});
http.createServer(({ url }, response) => {
  if (url === "/endless") stream.pipeline(fs.createReadStream("/dev/zero"), response, () => {});
  else response.end(photo);
}).listen(${SITE_PORTS.gallery}, "0.0.0.0", 4096);`;

/** Its ballast stands for a server's other apps. A WebSocket answers each ping with a pong. */
const SHOP = `const [psql, host] = process.argv.slice(1);
process.title = "shop";
globalThis.ballast = Buffer.alloc(200e6, 1);
http.createServer(({ url }, response) => {
  if (url !== "/query") return response.end("hello");
  child_process.execFile(psql, ["-h", host, "-U", "postgres", "-c", "select 1"], (error) =>
    response.writeHead(error ? 500 : 200).end());
}).on("upgrade", ({ headers }, socket) => {
  const key = headers["sec-websocket-key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  const accept = "Sec-WebSocket-Accept: " + require("crypto").hash("sha1", key, "base64");
  const head = ["HTTP/1.1 101 Switching Protocols", "Connection: upgrade", "Upgrade: websocket"];
  socket.write([...head, accept, "", ""].join("\\r\\n"));
  socket.on("error", () => {}).on("data", () => socket.write(Buffer.from([0x8a, 0])));
}).listen(${SITE_PORTS.shop}, "0.0.0.0");`;

const DATABASE = `export PGDATA=$(mktemp -d -p "$1")
  "$0/initdb" --no-sync --username=postgres
  echo "host all all all trust" > "$PGDATA/pg_hba.conf"
  exec "$0/postgres" -h 0.0.0.0 -k ""`;

export const GALLERY_COMMAND: readonly string[] = [process.execPath, "-e", GALLERY];

export function buildShopCommand(databaseHost: string): readonly string[] {
  return [process.execPath, "-e", SHOP, join(findPostgres(), "psql"), databaseHost];
}

export function buildDatabaseCommand(parentDirectory: string): readonly string[] {
  return ["sh", "-ec", DATABASE, findPostgres(), parentDirectory];
}

export function formatSiteDomain(app: string): string {
  return `${app}.site.test`;
}

/** Returns the path of a file with the certificate of all apps, and its key. */
export function writeSiteCertificate(directory: string): string {
  const file = join(directory, "site.pem");
  const request = "req -x509 -nodes -subj /CN=site -newkey ec -pkeyopt ec_paramgen_curve:P-256";
  const names = ["-addext", `subjectAltName=DNS:${formatSiteDomain("*")}`];
  const args = [...request.split(" "), ...names, "-keyout", file, "-out", file];
  execFileSync("openssl", args, { stdio: "pipe" });
  return file;
}

/**
 * A photo may wait for its turn longer than the default `send_timeout`. The limit on files also
 * bounds the photos on disk.
 */
export function configureNginx(directory: string, appAddress: string, pemFile: string): string {
  const servers = Object.entries(SITE_PORTS).map(
    ([app, port]) => `server {
    listen 443 ssl http2;
    server_name ${formatSiteDomain(app)};
    location / { proxy_pass http://${appAddress}:${port}; }
  }`,
  );
  return `daemon off;
user root;
pid ${directory}/nginx.pid;
worker_rlimit_nofile 10000;
events { worker_connections 10000; }
http {
  access_log ${directory}/access.log;
  proxy_temp_path ${directory}/responses;
  ssl_certificate ${pemFile};
  ssl_certificate_key ${pemFile};
  send_timeout 300s;
  proxy_http_version 1.1;
  map $http_upgrade $connection_upgrade { default upgrade; "" close; }
  proxy_set_header Upgrade $http_upgrade;
  proxy_set_header Connection $connection_upgrade;
  ${servers.join("\n  ")}
}
`;
}

function findPostgres(): string {
  return execFileSync("pg_config", ["--bindir"], { encoding: "utf8" }).trim();
}

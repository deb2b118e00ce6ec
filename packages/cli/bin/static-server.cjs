// Skein's server for a static site. It is passed to `node -e`, so a node needs no copy of it.
const fs = require("node:fs");
const path = require("node:path");
const { pipeline } = require("node:stream/promises");

const TYPES = {
  ".html": "text/html; charset=utf-8",
  ".txt": "text/plain; charset=utf-8",
  ".css": "text/css",
  ".js": "text/javascript",
  ".mjs": "text/javascript",
  ".json": "application/json",
  ".wasm": "application/wasm",
  ".svg": "image/svg+xml",
};

async function serve({ method, url }, response) {
  if (method !== "GET" && method !== "HEAD")
    return response.writeHead(405, { Allow: "GET, HEAD" }).end();

  const [, target, query] = /^([^?]*)(.*)/.exec(url);
  const wanted = decodeURIComponent(target).replace(/\/$/, "/index.html");
  const file = path.relative(".", await fs.promises.realpath(`./${wanted}`));
  // This covers dotfiles and "..", in the request and at the end of a link.
  const isHidden = (name) => `/${name}`.replace(/^\/+\.well-known\//, "/").includes("/.");
  if (isHidden(wanted) || isHidden(file)) throw new Error("hidden");

  const stats = await fs.promises.stat(file);
  if (stats.isDirectory()) {
    const name = encodeURIComponent(path.basename(wanted));
    return response.writeHead(302, { Location: `${name}/${query}` }).end();
  }

  // Browsers recognize images, fonts and media by their content.
  const type = TYPES[path.extname(wanted).toLowerCase()];
  response.writeHead(200, { "Content-Length": stats.size, ...(type && { "Content-Type": type }) });
  return pipeline(fs.createReadStream(file), response);
}

require("node:http")
  .createServer((request, response) =>
    serve(request, response).catch(() => {
      if (!response.headersSent) response.writeHead(404).end("Not found\n");
    }),
  )
  .listen(process.env.PORT ?? 3000, process.env.HOST);

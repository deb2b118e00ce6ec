/**
 * Finds uses of Node.js's private APIs, so that the probe in `worker/src/node-probe` lacks none.
 * A use begins with a private name: one with an underscore, `binding`, or a hidden symbol.
 */
import ts from "@typescript/typescript6";
import type { NodeApiName } from "../../packages/common/src/preflight/node-apis.ts";
import type { Finding } from "./finding.ts";

type PrivateUses = Readonly<Record<string, Readonly<Record<string, NodeApiName>>>>;

/** The private names in each file below `packages`, with the step of the probe that tries each. */
const PRIVATE_USES: PrivateUses = {
  "common/src/system/bound-socket.ts": {
    _createServerHandle: "bound-sockets",
    _handle: "bound-sockets",
  },
  "worker/preload/bind.cjs": { getOwnPropertySymbols: "preload" },
  "worker/preload/listen.cjs": { _handle: "preload" },
  "worker/preload/task.cjs": { _handle: "preload" },
  "worker/src/dataplane/shell/http/http2-connection.ts": { _parent: "http2" },
  "worker/src/dataplane/shell/sockets/raw-tcp.ts": { binding: "raw-sockets", _handle: "proxy" },
  "worker/src/dataplane/shell/tls/secure-handle.ts": {
    _handle: "http2",
    secureConnecting: "http2",
  },
  "worker/src/dataplane/shell/tls/tls-conn.ts": { _handle: "tls" },
  "worker/src/engine/mounts/server-descriptor.ts": { _handle: "server-descriptor" },
  "worker/src/planes/rootless/unacknowledged-handles.ts": { getOwnPropertySymbols: "raw-channel" },
};

const PROBE = "packages/worker/src/node-probe/";
/** Node.js documents these for the implementers of streams. */
const STREAM_METHODS = ["_read", "_write", "_writev", "_final", "_destroy", "_transform", "_flush"];
const PRIVATE_WITHOUT_UNDERSCORE = ["getOwnPropertySymbols", "secureConnecting"];

/** `source` is a file of the product. */
export function checkPrivateApis(source: ts.SourceFile, uses = PRIVATE_USES): readonly Finding[] {
  const path = source.fileName;
  if (path.startsWith(PROBE)) return [];
  const listed = Object.keys(uses[path.replace("packages/", "")] ?? {});
  const found = new Map<string, number>();
  const visit = (node: ts.Node): void => {
    const [owner, name] = readAccess(node) ?? [];
    if (name !== undefined && isPrivate(owner?.getText(source), name))
      found.set(name, source.getLineAndCharacterOfPosition(node.getStart(source)).line + 1);
    ts.forEachChild(node, visit);
  };
  visit(source);

  const rule = "private-api";
  const added = [...found].filter(([name]) => !listed.includes(name));
  const gone = listed.filter((name) => !found.has(name));
  return [
    ...added.map(([name, line]) => {
      const advice = `try ${name} in ${PROBE}, and list it in check-private-apis.ts`;
      return { path, line, rule, advice };
    }),
    ...gone.map((name) => {
      const advice = `${name} is no longer used: delete it in check-private-apis.ts`;
      return { path, line: 1, rule, advice };
    }),
  ];
}

function isPrivate(owner: string | undefined, name: string): boolean {
  if (name === "binding") return /\bprocess\b/.test(owner ?? "");
  if (STREAM_METHODS.includes(name)) return false;
  return /^_[a-zA-Z]/.test(name) || PRIVATE_WITHOUT_UNDERSCORE.includes(name);
}

/** Reads `a.name`, `a["name"]`, `Reflect.get(a, "name")` and its kin, and `{ name } = a`. */
function readAccess(node: ts.Node): readonly [ts.Node | undefined, string] | undefined {
  if (ts.isPropertyAccessExpression(node)) return [node.expression, node.name.text];
  if (ts.isElementAccessExpression(node) && ts.isStringLiteralLike(node.argumentExpression))
    return [node.expression, node.argumentExpression.text];
  if (ts.isCallExpression(node) && /^(Reflect|Object)\.\w+$/.test(node.expression.getText())) {
    const [owner, key] = node.arguments;
    return key !== undefined && ts.isStringLiteralLike(key) ? [owner, key.text] : undefined;
  }
  if (ts.isBindingElement(node) && ts.isObjectBindingPattern(node.parent)) {
    const declaration = node.parent.parent;
    return [declaration.initializer, (node.propertyName ?? node.name).getText()];
  }
  return undefined;
}

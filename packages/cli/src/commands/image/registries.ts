/** `skein image registries` shows and changes how the cluster reaches image registries. */
import { X509Certificate } from "node:crypto";
import { readTextFile } from "../../read-text.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callApi, callRoute, connectApi } from "../shared/requests.ts";
import { type GlobalFlags, orFail, printJson, printTable } from "../shared/target.ts";

interface Flags extends GlobalFlags {
  readonly mirror?: readonly string[];
  readonly insecure?: readonly string[];
  readonly authority?: readonly string[];
  readonly reset?: boolean;
}

export function addRegistriesCommand(image: SkeinCommand): void {
  image
    .subcommand("registries", "Show or change the registry settings")
    .option("--mirror <url...>", "Add Docker Hub mirrors, which are tried in order")
    .option("--insecure <host...>", "Allow plain HTTP or unverified TLS for these registries")
    .option("--authority <file...>", "Trust these CA certificates (PEM)")
    .option("--reset", "Clear the existing settings first")
    .examples(
      "skein image registries --mirror https://mirror.example.com",
      "skein image registries --insecure registry.lan:5000",
    )
    .run(registries);
}

async function registries(flags: Flags): Promise<void> {
  const { mirror = [], insecure = [], authority = [], reset = false } = flags;
  const isChange = reset || [...mirror, ...insecure, ...authority].length > 0;
  const what = `${isChange ? "set" : "show"} the registries`;
  const api = await connectApi(flags, what);
  const path = "/skein/v1/registries";
  const known = await callRoute(api, "GET /skein/v1/registries", what);
  const add = (old: readonly string[], more: readonly string[]) => [
    ...new Set([...(reset ? [] : old), ...more]),
  ];
  const body = {
    mirrors: add(known.mirrors, mirror),
    insecure: add(known.insecure, insecure),
    authorities: add(known.authorities, authority.map(readAuthority)),
  };
  if (isChange) await callApi(api, { method: "POST", path, body }, what);
  if (flags.json === true) return printJson(body);
  const rows = [
    ...body.mirrors.map((url) => ["mirror", url]),
    ...body.insecure.map((host) => ["insecure", host]),
    ...body.authorities.map((pem) => [
      "authority",
      new X509Certificate(pem).subject?.replaceAll("\n", ", ") ?? "",
    ]),
  ];
  printTable(["SETTING", "VALUE"], rows);
}

function readAuthority(file: string): string {
  return orFail(readTextFile(file), "read the certificate authority");
}

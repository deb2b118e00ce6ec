/**
 * Renders docs/reference/docker-api.md and docs/reference/openapi.json from the route table, the
 * parameters and bodies that handlers read, and the last survey.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { API_VERSION } from "@skein/common/api/api-version";
import { API_ROUTES } from "@skein/common/api/routes";
import { REPOSITORY } from "../../support/local-cluster.ts";
import { LIMITED } from "./limitations.ts";
import { renderOpenApi } from "./openapi.ts";
import { renderPage } from "./page.ts";

/** Returns the path and text of each document. */
export function renderDocuments(): readonly (readonly [string, string])[] {
  const read = (path: string) => JSON.parse(readFileSync(join(REPOSITORY, path), "utf8"));
  const { client, ...survey } = read("test/fixtures/docker-api/survey.json");
  const data = { survey, limited: LIMITED, client };
  const objects = read("test/fixtures/engine-api/fields.json");
  const openApi = renderOpenApi(API_ROUTES, { ...data, objects }, API_VERSION);
  return [
    ["docs/reference/docker-api.md", renderPage(data)],
    ["docs/reference/openapi.json", `${JSON.stringify(openApi, undefined, 1)}\n`],
  ];
}

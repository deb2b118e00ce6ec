/** `POST /skein/v1/paths/check`: which of some paths each node has. */
import { readPathCheck } from "@skein/common/api/path-check";
import { orThrow, typedJson } from "@skein/common/system/http/reply";
import { jsonBody } from "../../shell/request.ts";
import { skeinHandler } from "../../shell/routes/skein.ts";
import { askForPaths } from "./ask-paths.ts";

export const pathCheckHandler = skeinHandler("check the paths", [], async (backend, request) =>
  typedJson<"POST /skein/v1/paths/check">({
    Nodes: await askForPaths(backend, orThrow(readPathCheck(orThrow(jsonBody(request))))),
  }),
);

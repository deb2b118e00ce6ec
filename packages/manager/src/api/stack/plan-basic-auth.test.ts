import { readComposeStack } from "@skein/common/compose/stack";
import { BASIC_AUTH_LABEL } from "@skein/common/model/http-labels";
import { expect } from "chai";
import { resolveBasicAuthLabels } from "./plan-basic-auth.ts";

describe("the secret of a stack's basic authentication", () => {
  it("is the current version, by its key or its first name", () => {
    const names = new Map([["secrets/users", { id: "id", name: "app_users-2" }]]);
    const resolve = (written: string) => {
      const web = { image: "nginx", deploy: { labels: { [BASIC_AUTH_LABEL]: written } } };
      const stack = readComposeStack({ services: { web }, secrets: { users: { file: "./u" } } });
      if (!stack.ok) return expect.fail(JSON.stringify(stack.error));
      return resolveBasicAuthLabels("app", stack.value, names)[0]?.deploy.labels[BASIC_AUTH_LABEL];
    };
    const written = ["users", "app_users", "other"];
    expect(written.map(resolve)).to.deep.equal(["app_users-2", "app_users-2", "other"]);
  });
});

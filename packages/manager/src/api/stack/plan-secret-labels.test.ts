import { readComposeStack } from "@skein/common/compose/stack";
import { expect } from "chai";
import { resolveSecretLabels } from "./plan-secret-labels.ts";

function resolve(label: string, written: string) {
  const names = new Map([["secrets/file", { id: "id", name: "app_file-2" }]]);
  const web = { image: "nginx", deploy: { labels: { [label]: written } } };
  const stack = readComposeStack({ services: { web }, secrets: { file: { file: "./f" } } });
  if (!stack.ok) return expect.fail(JSON.stringify(stack.error));
  return resolveSecretLabels("app", stack.value, names)[0]?.deploy.labels[label];
}

describe("a label that names a stack's secret", () => {
  it("has the current users, by the secret's key or its first name", () => {
    const found = ["file", "app_file", "other"].map((it) => resolve("skein.http.basic-auth", it));
    expect(found).to.deep.equal(["app_file-2", "app_file-2", "other"]);
  });

  it("has the current certificate, by the secret's first name only", () => {
    const found = ["file", "other, app_file", "a, b"].map((it) => resolve("skein.tls", it));
    expect(found).to.deep.equal(["file", "other,app_file-2", "a, b"]);
  });
});

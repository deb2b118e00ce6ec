import { expect } from "chai";
import { hasPublicValue } from "./public-values.ts";
import { LABEL_ROWS } from "./read.ts";

describe("the labels whose values the dashboard shows", () => {
  it("are Skein's own settings and the stack's name", () => {
    const names = ["skein.schedule", "skein.generic.gpu", "com.docker.stack.namespace"];
    expect(names.filter(hasPublicValue)).to.deep.equal(names);
  });

  it("are no other program's, no unknown one, and none that may hold a credential", () => {
    const names = [
      "traefik.http.middlewares.admin.basicauth.users",
      "skein.token",
      "skein.http.response-header.X-Key",
      "skein.secret-env.DATABASE_URL",
      ...[...LABEL_ROWS].flatMap(([name, row]) => ((row.secrets ?? row.configs) ? name : [])),
    ];
    expect(names.filter(hasPublicValue)).to.deep.equal([]);
  });
});

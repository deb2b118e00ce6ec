/** A stack that uses a bundle, a volume's subpath, configs and a tmpfs inside one another. */
import fs from "node:fs";
import { join } from "node:path";
import { expect } from "chai";

type Skein = (...args: string[]) => Promise<string>;

/** `service` has the image and whatever else makes `/bin/busybox` exist. */
export async function checkMountedStack(
  skein: Skein,
  scratch: string,
  service: { readonly image: string; readonly volumes?: readonly string[] },
): Promise<void> {
  const files = join(scratch, "files");
  fs.mkdirSync(join(files, "site"), { recursive: true });
  fs.writeFileSync(join(files, "site/page"), "page\n");
  fs.writeFileSync(join(files, "one"), "one\n");
  await skein("bundle", "push", "files", files);
  const bundle = { type: "image", source: "bundle:files" };
  const app = {
    image: service.image,
    user: "1000:1000",
    command: ["sleep", "600"],
    healthcheck: { disable: true },
    stop_grace_period: "10ms",
    tmpfs: ["/site/tmp:exec,uid=1000,gid=7,mode=700"],
    volumes: [
      ...(service.volumes ?? []),
      { ...bundle, target: "/site", image: { subpath: "site" } },
      { ...bundle, target: "/one", image: { subpath: "one" } },
      { type: "volume", source: "data", target: "/site/a/data", volume: { subpath: "x/y" } },
      "data:/whole:ro",
    ],
    configs: ["/site/bin/hook", "/site/a/data/hook", "/whole/hook"].map((target) => ({
      source: "hook",
      target,
      mode: 0o555,
    })),
  };
  const configs = { hook: { content: "#!/bin/sh\necho hook\n" } };
  const file = join(scratch, "mounted.yaml");
  fs.writeFileSync(file, JSON.stringify({ services: { app }, volumes: { data: {} }, configs }));
  await skein("stack", "deploy", "-c", file, "mounted");
  const script = `cat /site/page /one; /site/bin/hook; /site/a/data/hook; /whole/hook
    echo new >/site/a/data/new; cat /whole/x/y/new
    busybox cp /site/bin/hook /site/tmp; /site/tmp/hook; busybox stat -c %u:%g:%a /site/tmp
    (: >/site/new) 2>&1 | busybox grep -c Read-only`;
  expect(await skein("exec", "mounted_app.1", "sh", "-c", script)).to.equal(
    "page\none\nhook\nhook\nhook\nnew\nhook\n1000:7:700\n1\n",
  );
}

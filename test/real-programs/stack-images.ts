/**
 * Builds the images that the Compose files in `projects` name, from Debian 12's packages. Each has
 * busybox, and the command and stop signal of the published image.
 */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { BUSYBOX } from "../images/busybox.ts";
import { writeFiles } from "../production/materials.ts";
import { downloadPackages, listLibraries, TRIPLET } from "./image.ts";
import type { ToolImage } from "./tool-images.ts";

interface Recipe {
  /** Other libraries come from the machine. */
  readonly packages: string;
  /** Paths below /usr, which are copied with the libraries that they need. */
  readonly programs: string;
  /** More paths below /usr. */
  readonly data?: string;
  readonly changes?: readonly string[];
  readonly finish?: (root: string) => void;
}

const WWW_DATA = 33;
const POSTGRES = 999;
const ACCOUNTS = {
  "etc/passwd": `root:x:0:0::/:
www-data:x:${WWW_DATA}:${WWW_DATA}::/:
postgres:x:${POSTGRES}:${POSTGRES}::/:
`,
  "etc/group": `root:x:0:\nwww-data:x:${WWW_DATA}:\npostgres:x:${POSTGRES}:\n`,
};
/** Two thirds of Django are translations and optional apps. */
const UNUSED = /\/django\/(conf\/locale\/(?!en|__init__)|contrib\/)|\/sitecustomize\.py$/;
/** Debian compiles modules at installation. Without that, every worker would compile its own. */
const IMPORTS = `import importlib.metadata, gunicorn.app.wsgiapp, gunicorn.glogging
import gunicorn.workers.sync, gunicorn.workers.gthread, redis, django.conf, django.core.wsgi
django.conf.settings.configure()
django.core.wsgi.get_wsgi_application()
import django.core.management.commands.migrate, django.db.backends.postgresql.base`;
const LIBPQ = `libpq5 libgssapi-krb5-2 libkrb5-3 libk5crypto3 libkrb5support0 libkeyutils1
  libldap-2.5-0 libsasl2-2`;
const PG = "lib/postgresql/15";
const PGDATA = "/var/lib/postgresql/data";
/** Creates the database at the first start, with the table that the projects read. */
const POSTGRES_START = `#!/bin/sh -e
export PATH=/usr/${PG}/bin:$PATH PGDATA=${PGDATA}
if [ ! -e $PGDATA/PG_VERSION ]; then
  initdb --no-sync --no-locale --encoding UTF8
  echo "host all all all trust" >>$PGDATA/pg_hba.conf
  echo "CREATE TABLE item (name text)" | postgres --single -F postgres
fi
exec postgres -h '*' -k /tmp
`;

const RECIPES: Readonly<Record<string, Recipe>> = {
  django: {
    packages: `python3.11-minimal libpython3.11-minimal libpython3.11-stdlib libexpat1 tzdata
      gunicorn python3-gunicorn python3-pkg-resources python3-django python3-asgiref
      python3-sqlparse python3-tz python3-redis python3-async-timeout python3-deprecated
      python3-wrapt python3-packaging python3-psycopg2 ${LIBPQ}`,
    programs: `bin/python3.11 lib/python3.11/lib-dynload/_ssl.cpython-311-${TRIPLET}.so
      lib/python3/dist-packages/psycopg2/_psycopg.cpython-311-${TRIPLET}.so`,
    data: `bin/gunicorn lib/python3.11 lib/python3 share/zoneinfo/Etc/UTC share/zoneinfo/UTC
      share/zoneinfo/tzdata.zi share/zoneinfo/zone1970.tab`,
    changes: ["WORKDIR /code"],
    finish(root) {
      fs.symlinkSync("python3.11", join(root, "usr/bin/python3"));
      execFileSync("chroot", [root, "/usr/bin/python3", "-c", IMPORTS]);
    },
  },
  nginx: {
    packages: "nginx",
    programs: "sbin/nginx",
    changes: ["STOPSIGNAL SIGQUIT", 'CMD ["nginx", "-e", "stderr", "-g", "daemon off;"]'],
    finish: (root) => fs.mkdirSync(join(root, "var/lib/nginx"), { recursive: true }),
  },
  "php-fpm": {
    packages: "php8.2-fpm libapparmor1 libargon2-1 libicu72 libsodium23 libxml2 tzdata",
    programs: "sbin/php-fpm8.2",
    data: "share/zoneinfo/UTC",
    changes: ["STOPSIGNAL SIGQUIT", 'CMD ["php-fpm8.2", "--nodaemonize", "--force-stderr"]'],
    finish(root) {
      fs.mkdirSync(join(root, "var/www/html/uploads"), { recursive: true });
      fs.chownSync(join(root, "var/www/html/uploads"), WWW_DATA, WWW_DATA);
    },
  },
  postgres: {
    packages: `postgresql-15 postgresql-client-15 libicu72 libxml2 tzdata ${LIBPQ}`,
    programs: `${PG}/bin/postgres ${PG}/bin/initdb ${PG}/bin/pg_isready ${PG}/lib/plpgsql.so
      ${PG}/lib/dict_snowball.so`,
    data: "share/postgresql/15 share/zoneinfo/UTC",
    changes: ["USER postgres", "STOPSIGNAL SIGINT", 'CMD ["start"]'],
    finish(root) {
      writeFiles(root, { "usr/bin/start": POSTGRES_START });
      fs.symlinkSync(`/usr/${PG}/bin/pg_isready`, join(root, "usr/bin/pg_isready"));
      fs.mkdirSync(join(root, PGDATA), { recursive: true });
      fs.chownSync(join(root, PGDATA), POSTGRES, POSTGRES);
    },
  },
  etcd: { packages: "etcd-server etcd-client", programs: "bin/etcd bin/etcdctl" },
  redis: {
    packages: "redis-tools libatomic1 libjemalloc2 liblzf1",
    programs: "bin/redis-check-rdb bin/redis-cli",
    changes: ["WORKDIR /data"],
    finish(root) {
      // The packages redis-server and redis-sentinel have only these links, and files for systemd.
      for (const name of ["redis-server", "redis-sentinel"]) {
        fs.symlinkSync("redis-check-rdb", join(root, "usr/bin", name));
      }
    },
  },
};

export function buildStackImages(
  directory: string,
  names: readonly string[],
): readonly ToolImage[] {
  const recipes = Object.entries(RECIPES).filter(([name]) => names.includes(name));
  const unpacked = join(directory, "packages");
  const packages = new Set(recipes.flatMap(([, recipe]) => split(recipe.packages)));
  for (const file of downloadPackages([...packages])) execFileSync("dpkg", ["-x", file, unpacked]);
  const locate = (paths = "") => split(paths).map((path) => join(unpacked, "usr", path));
  return recipes.map(([name, { programs, data, changes = [], finish }]) => {
    const root = join(directory, name);
    const libraries = listLibraries(locate(programs), unpacked);
    for (const path of [...locate(programs), ...locate(data), ...libraries]) {
      const options = { recursive: true, dereference: true, filter: isUsed };
      fs.cpSync(path, join(root, path.replace(unpacked, "")), options);
    }
    fs.cpSync(BUSYBOX, join(root, "bin/sh"), { dereference: true });
    writeFiles(root, ACCOUNTS);
    fs.mkdirSync(join(root, "tmp"));
    fs.chmodSync(join(root, "tmp"), 0o1777);
    finish?.(root);
    return { name, root, changes: ["ENV PATH=/usr/sbin:/usr/bin:/bin", ...changes] };
  });
}

function split(words: string): readonly string[] {
  return words.match(/\S+/g) ?? [];
}

/** Debian's links to other packages, such as to jQuery, lead nowhere. */
function isUsed(path: string): boolean {
  return !UNUSED.test(path) && fs.existsSync(path);
}

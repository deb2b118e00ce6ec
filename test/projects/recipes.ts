/**
 * How each project is made: by its framework's generator, or from packages and the few files that
 * their guides ask for. The script runs in the project's empty directory, and needs a registry.
 */

/** The packages' dependencies are those of this day. */
export const PINNED_AT = "2027-01-04";

export interface Recipe {
  readonly files?: Readonly<Record<string, string>>;
  readonly script?: string;
  /** Debian packages, whose files the script finds below `$DEBIAN`. */
  readonly packages?: readonly string[];
  /** The directory to run, if it is a member of a workspace. */
  readonly member?: string;
  /** The command that starts it by hand, if no file of the project names one. */
  readonly command?: string;
  /** A script that the user runs first, in the home directory. */
  readonly setup?: string;
  /** A text in the report of `skein chaos`. */
  readonly report?: string;
  /** A text on the first page. */
  readonly page: string;
  /** The app keeps a SQLite database outside a volume, so `skein chaos` must fail. */
  readonly losesDatabase?: boolean;
  /** The app crashes when its database restarts, so `skein chaos` must fail. */
  readonly isFragile?: true;
}

export const PACKAGE_MANAGERS = ["pnpm@10.34.11", "yarn@1.22.22"];

const json = (value: unknown): string => JSON.stringify(value, null, 2);

const KOA_SERVER = `require("dotenv").config();
const Koa = require("koa");
const app = new Koa().use((context) => { context.body = process.env.GREETING; });
app.listen(process.env.PORT || 4000);
`;

const MEMBER_SERVER = `import express from "express";
import { greeting } from "greeting";
express().get("/", (_, response) => response.send(greeting)).listen(8000);
`;

/** Like the templates of hosting services, it has every process bind all addresses on one port. */
const GUNICORN_SETTINGS = `import os
bind = ["[::]:" + os.environ.get("PORT", "5006")]
reuse_port = True
`;

const DJANGO_SETUP = `/usr/bin/python3 -m venv --without-pip .venv
cp -R "$DEBIAN"/usr/lib/python3/dist-packages/* .venv/lib/python3*/site-packages
echo "#!$PWD/.venv/bin/python" >.venv/bin/gunicorn
echo 'from gunicorn.app.wsgiapp import run; run()' >>.venv/bin/gunicorn
chmod +x .venv/bin/gunicorn
.venv/bin/python -m django startproject mysite .
printf 'import os\\nDEBUG = os.environ["ENVIRONMENT"] == "development"\\n' >>mysite/settings.py`;

const COUNTER_COMPOSE = `name: app
services:
  web:
    image: host
    command: npm start
    ports: ["8080:5000"]
    depends_on: [redis]
    deploy: { replicas: 2 }
  redis:
    image: host
    command: sh -c 'exec redis-server --bind $$HOST --save "" --protected-mode no'
    ports: ["6379:6379"]
`;

const FLASK_APP = `import os, sqlite3
from flask import Flask
app = Flask(__name__)

@app.get("/")
def count():
    os.makedirs(app.instance_path, exist_ok=True)
    with sqlite3.connect(os.path.join(app.instance_path, "visits.db")) as db:
        db.execute("create table if not exists visits (at)")
        db.execute("insert into visits values (datetime())")
        return "Visits: %d" % db.execute("select count(*) from visits").fetchone()
`;

const POSTGRES_APP = `from contextlib import closing
import psycopg2
from flask import Flask
app = Flask(__name__)
URL = "postgresql://me@localhost/postgres?connect_timeout=2"

@app.get("/")
def version():
    try:
        with closing(psycopg2.connect(URL)) as db:
            cursor = db.cursor()
            cursor.execute("select version()")
            return cursor.fetchone()[0]
    except psycopg2.OperationalError:
        return "The database is down", 503
`;

/** The user has no name, which PostgreSQL's programs look up. */
const POSTGRES_SETUP = `set -e
echo "me:x:$(id -u):$(id -g)::$HOME:" >passwd
export LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD=$PWD/passwd NSS_WRAPPER_GROUP=/etc/group
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
initdb --auth trust --no-sync data
pg_ctl start -D data -l postgres.log -o "-k $PWD"`;

/** Debian has no package for the gems that the script removes. */
const RAILS_SETUP = `rails new . --minimal --skip-bundle --skip-git --skip-sprockets --skip-listen
sed -i '/byebug\\|tzinfo-data/d' Gemfile
bundle install --local
bin/rails generate scaffold note text:string
bin/rails db:migrate
sed -i 's/resources :notes/&\\n  root "notes#index"/' config/routes.rb`;

const GO_SERVER = `package main

import (
  "fmt"
  "log"
  "net/http"
)

func main() {
  http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
    fmt.Fprint(w, "Hello, Go")
  })
  log.Fatal(http.ListenAndServe("localhost:8080", nil))
}
`;

function describeCounter(handlesErrors: boolean): Recipe {
  const server = `const express = require("express");
const redis = require("redis").createClient({ url: "redis://redis:6379" });
${handlesErrors ? 'redis.on("error", console.error);' : ""}
const app = express();
app.get("/", async (_, response) => response.send("Visits: " + await redis.incr("visits")));
redis.connect().then(() => app.listen(5000));
`;
  return {
    files: { "compose.yaml": COUNTER_COMPOSE, "server.js": server },
    script: "npm init --yes && npm install express@5.3.0 redis@5.10.0",
    page: "Visits: ",
    ...(!handlesErrors && { isFragile: true }),
  };
}

export const RECIPES: Readonly<Record<string, Recipe>> = {
  Express: {
    script: "npx --yes express-generator@4.16.1 --no-view && npm install",
    page: "Welcome to Express",
  },
  Fastify: {
    script: "npx --yes fastify-cli@8.0.2 generate . && npm install",
    page: '{"root":true}',
  },
  NestJS: {
    script: "npx --yes @nestjs/cli@12.1.0 new app --directory . --package-manager npm --skip-git",
    page: "Hello World!",
  },
  // The other templates download fonts while they build.
  "Next.js": {
    script: "npx --yes create-next-app@16.4.3 . --yes --empty --disable-git --use-npm",
    page: "Hello world!",
  },
  SvelteKit: {
    script:
      "npx --yes sv@0.17.1 create . --template minimal --types ts " +
      "--add sveltekit-adapter=adapter:node --install npm",
    page: "Welcome to SvelteKit",
  },
  "Vite with React": {
    script: "npx --yes create-vite@9.4.1 . --template react-ts --no-interactive && npm install",
    page: '<div id="root">',
  },
  "a member of a pnpm workspace": {
    files: {
      "package.json": json({ private: true }),
      "pnpm-workspace.yaml": "packages: [apps/*, packages/*]\n",
      "packages/greeting/package.json": json({ name: "greeting", type: "module" }),
      "packages/greeting/index.js": 'export const greeting = "Hello from a sibling";\n',
      "apps/web/package.json": json({
        name: "web",
        type: "module",
        scripts: { build: "tsc --noCheck --outDir dist src/main.ts", start: "node dist/main.js" },
        dependencies: { express: "5.3.0", greeting: "workspace:*" },
        devDependencies: { typescript: "7.1.2" },
      }),
      "apps/web/src/main.ts": MEMBER_SERVER,
    },
    script: "pnpm install",
    member: "apps/web",
    page: "Hello from a sibling",
  },
  "Koa with Yarn and dotenv": {
    files: {
      "package.json": json({ private: true, scripts: { start: "node index.js" } }),
      ".env": 'GREETING="Hello from .env"\n',
      "index.js": KOA_SERVER,
    },
    script: "yarn add koa@3.3.1 dotenv@18.0.10",
    page: "Hello from .env",
  },
  "Django with a Procfile": {
    files: {
      Procfile: "web: gunicorn mysite.wsgi\n",
      ".env": 'ENVIRONMENT="development"\n',
      "gunicorn.conf.py": GUNICORN_SETTINGS,
    },
    packages: ["django", "asgiref", "sqlparse", "tz", "gunicorn", "pkg-resources"].map(
      (name) => `python3-${name}`,
    ),
    script: DJANGO_SETUP,
    page: "The install worked successfully",
  },
  "Flask with SQLite": {
    files: { "app.py": FLASK_APP },
    command: "flask run",
    page: "Visits: ",
    report: "instance/visits.db",
    losesDatabase: true,
  },
  "Flask with the laptop's PostgreSQL": {
    files: { "app.py": POSTGRES_APP },
    setup: POSTGRES_SETUP,
    command: "flask run",
    page: "PostgreSQL 1",
    report: ":5432",
  },
  Rails: { script: RAILS_SETUP, command: "bin/rails server", page: "New Note" },
  PHP: {
    files: { "index.php": '<?php echo "Hello from PHP ", PHP_VERSION;\n' },
    command: "php -S localhost:8000",
    page: "Hello from PHP 8",
  },
  Go: {
    files: { "main.go": GO_SERVER },
    script: "go mod init example.com/hello",
    command: "go run .",
    page: "Hello, Go",
  },
  "a Compose app with Redis": describeCounter(true),
  "a Compose app that crashes without Redis": describeCounter(false),
};

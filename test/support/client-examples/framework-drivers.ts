import { resolve } from "node:path";
import type { CommandLine } from "./example-client.ts";

/**
 * How to run a recipe of `connect-info`. A driver submits jobs numbered from 0, and prints `sent N` once Redis has
 * accepted a job, `no N <reason>` if that failed, and `ok N` when the job runs. For sessions, `sent N` follows
 * the request that creates a session, and `ok N` the next request if it finds that session.
 */
export interface FrameworkDriver {
  /** The value for `connect-info --client`. */
  name: string;
  /** If the framework stores nothing, any reconnect can lose messages. */
  stores: "jobs" | "sessions" | "nothing";
  listFiles: (recipe: string) => Record<string, string>;
  worker: CommandLine;
  /** Null if the worker's process also submits the jobs. */
  sender: CommandLine | null;
}

/** The need `python-frameworks` of scripts/bootstrap.sh installs Celery and RQ here. */
const PYTHON = resolve("node_modules/.cache/celery/bin/python");
/** The need `django` installs Django and django-redis here. */
const DJANGO_PYTHON = resolve("node_modules/.cache/django-admin/bin/python");

/** The npm packages that are not development dependencies. After changing a version, update the recipe's `versions`. */
export const FRAMEWORK_PACKAGES = [
  "socket.io@4.8.4",
  "socket.io-client@4.8.4",
  "@socket.io/redis-adapter@8.3.0",
  "express@5.3.0",
  "express-session@1.19.0",
  "connect-redis@11.0.0",
];

const BULLMQ_DRIVER = `
startWorker(async ({ data }) => console.log("ok", data.at));
let next = 0;
setInterval(() => {
  const at = next++;
  queue.add("sell", { at }).then(() => console.log("sent", at), (error) => console.log("no", at, error.message));
}, 50);
`;

/** One server broadcasts, and a client of another server receives. */
const SOCKET_IO_DRIVER = `
import { createServer as createHttpServer } from "node:http";
import { io } from "socket.io-client";

const [first, second, http] = [createServer(), createServer(), createHttpServer()];
first.attach(createHttpServer());
second.attach(http);
await new Promise((resolve) => http.listen(0, "127.0.0.1", resolve));
io("ws://127.0.0.1:" + http.address().port, { transports: ["websocket"] }).on("sell", (at) => console.log("ok", at));
// This request also uses the adapter's other channels.
while ((await first.fetchSockets().catch(() => [])).length === 0) await new Promise((resolve) => setTimeout(resolve, 100));
let next = 0;
setInterval(() => {
  first.emit("sell", next);
  console.log("sent", next++);
}, 50);
`;

const SIDEKIQ_DRIVER = `require "set"
require_relative "recipe"

$stdout.sync = true
Redis.silence_deprecations = true if defined?(Redis)
Sidekiq.configure_server { |config| config.logger = Sidekiq::Logger.new($stderr, level: :error) }

class Sell
  include Sidekiq::Worker

  FAILED = Set.new
  sidekiq_retry_in { 1 }

  # Some jobs fail once, so that a failover also interrupts the scheduling of retries.
  def perform(at)
    raise "first attempt" if at.odd? && FAILED.add?(at)
    $stdout.write("ok #{at}\\n")
  end
end

unless Sidekiq.server?
  (0..).each do |at|
    begin
      Sell.perform_async(at)
      puts "sent #{at}"
    rescue => error
      puts "no #{at} #{error.inspect}"
    end
    sleep 0.05
  end
end
`;

const CELERY_TASKS = `from recipe import app

app.conf.worker_redirect_stdouts = False


@app.task
def sell(at):
    print("ok", at, flush=True)
`;

const EXPRESS_DRIVER = `
import assert from "node:assert";
import { once } from "node:events";
import express from "express";

// The requests below do not list or delete sessions.
await store.set("first", { at: -1 });
assert((await redis.ttl("sess:first")) > 0);
assert((await store.all()).some(({ at }) => at === -1));
await store.destroy("first");
assert.equal(await store.get("first"), null);

const server = express()
  .use(createSessionMiddleware({ secret: "test" }))
  .post("/:at", (request, response, next) => {
    request.session.at = request.params.at;
    request.session.save((error) => (error ? next(error) : response.end()));
  })
  .get("/", (request, response) => response.send(request.session.at ?? "session not found"))
  .listen(0, "127.0.0.1");
await once(server, "listening");
const url = "http://127.0.0.1:" + server.address().port + "/";
for (let at = 0; ; at++) {
  try {
    const login = await fetch(url + at, { method: "POST" });
    assert(login.ok, await login.text());
    console.log("sent", at);
    const found = await (await fetch(url, { headers: { cookie: login.headers.get("set-cookie") } })).text();
    assert(found === String(at), found);
    console.log("ok", at);
  } catch (error) {
    console.log("no", at, JSON.stringify(error.message));
  }
  await new Promise((resolve) => setTimeout(resolve, 50));
}
`;

const DJANGO_SETTINGS = `
SECRET_KEY = "test"
ALLOWED_HOSTS = ["testserver"]
ROOT_URLCONF = "__main__"
MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware"]
`;

const DJANGO_DRIVER = `import itertools
import os
import time

import django
from django.http import HttpResponse
from django.test import Client
from django.urls import path

os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()


def log_in(request, at):
    request.session["at"] = at
    request.session.cycle_key()  # as django.contrib.auth.login does
    return HttpResponse()


urlpatterns = [
    path("<at>", log_in),
    path("", lambda request: HttpResponse(request.session.get("at", "session not found"))),
]

for at in itertools.count():
    try:
        browser = Client()
        login = browser.post(f"/{at}")
        assert login.status_code == 200, login
        print("sent", at, flush=True)
        found = browser.get("/").text
        assert found == str(at), found
        print("ok", at, flush=True)
    except Exception as error:
        print("no", at, repr(error), flush=True)
    time.sleep(0.05)
`;

function renderPythonSender(imports: string, submit: string, intervalSeconds: number): string {
  return `import itertools
import time

${imports}

for at in itertools.count():
    try:
        ${submit}
        print("sent", at, flush=True)
    except Exception as error:
        print("no", at, repr(error), flush=True)
    time.sleep(${intervalSeconds})
`;
}

export const FRAMEWORK_DRIVERS: readonly FrameworkDriver[] = [
  {
    name: "bullmq",
    stores: "jobs",
    listFiles: (recipe) => ({ "main.mjs": `${recipe}\n${BULLMQ_DRIVER}` }),
    worker: [process.execPath, "main.mjs"],
    sender: null,
  },
  {
    name: "sidekiq",
    stores: "jobs",
    listFiles: (recipe) => ({
      "recipe.rb": recipe,
      "main.rb": SIDEKIQ_DRIVER,
      "sidekiq.yml": ":poll_interval_average: 1\n",
    }),
    worker: ["sidekiq", "--require", "./main.rb", "--config", "sidekiq.yml", "--concurrency", "2"],
    sender: ["ruby", "main.rb"],
  },
  {
    name: "celery",
    stores: "jobs",
    listFiles: (recipe) => ({
      "recipe.py": recipe,
      "tasks.py": CELERY_TASKS,
      "send.py": renderPythonSender("from tasks import sell", "sell.delay(at)", 0.05),
    }),
    worker: [PYTHON, "-m", "celery", "-A", "tasks", "worker", "--without-mingle", "--concurrency=1"],
    sender: [PYTHON, "send.py"],
  },
  {
    name: "rq",
    stores: "jobs",
    listFiles: (recipe) => ({
      "recipe.py": recipe,
      "work.py": 'from recipe import Worker, queue\n\nWorker([queue]).work(logging_level="WARNING")\n',
      // RQ forks and connects for every job, so it gets fewer.
      "send.py": renderPythonSender(
        "from recipe import queue",
        'queue.enqueue(print, "ok", at, flush=True)',
        0.5,
      ),
    }),
    worker: [PYTHON, "work.py"],
    sender: [PYTHON, "send.py"],
  },
  {
    name: "socket.io",
    stores: "nothing",
    listFiles: (recipe) => ({ "main.mjs": `${recipe}\n${SOCKET_IO_DRIVER}` }),
    worker: [process.execPath, "main.mjs"],
    sender: null,
  },
  {
    name: "express",
    stores: "sessions",
    listFiles: (recipe) => ({ "main.mjs": `${recipe}\n${EXPRESS_DRIVER}` }),
    worker: [process.execPath, "main.mjs"],
    sender: null,
  },
  {
    name: "django",
    stores: "sessions",
    listFiles: (recipe) => ({ "settings.py": `${recipe}\n${DJANGO_SETTINGS}`, "main.py": DJANGO_DRIVER }),
    worker: [DJANGO_PYTHON, "main.py"],
    sender: null,
  },
];

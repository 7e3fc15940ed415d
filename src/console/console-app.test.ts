import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { buildPageModel } from "../../test/support/fixtures/console-fixtures.ts";
import type { Clock } from "../base/clock.ts";
import { createConsoleApp } from "./console-app.ts";
import { EventFeed, type ConsolePageModel, type ConsolePageModelProvider } from "./cluster-watcher.ts";
import { CONSOLE_LIMITS } from "./console-limits.ts";
import { statusResponseSchema } from "./openapi.ts";
import { VedetteError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import { listSwitchoverImpacts } from "../features/failover/switchover/switchover.ts";
import type { ConsoleJobCliArgs, ConsoleJobPreview } from "./jobs.ts";
import { MAX_SESSIONS, type ConsoleExposure } from "./console-auth.ts";
import type { LogFields } from "../base/reporter.ts";

const { topology, snapshot } = buildDefaultCluster();
const ORIGIN = "http://localhost:6500";

let now: number;
let sleepsMs: number[];
let password: string;
let startedJobs: { job: ConsoleJobCliArgs; by: string; preview: ConsoleJobPreview }[];
let jobState: "running" | "done";
/** The state that the fake job runner previews. */
let cluster: {
  master: string;
  bestReplica: string;
  refusal: VedetteError | null;
  plan?: Partial<ConsoleJobPreview>;
};

beforeEach(() => {
  [now, sleepsMs, password, startedJobs] = [FIXTURE_NOW, [], "secret-1", []];
  jobState = "running";
  cluster = { master: "redis-master", bestReplica: "redis-slave-1", refusal: null };
});

const clock: Clock = {
  now: () => now,
  monotonic: () => now,
  sleep: async (ms) => void sleepsMs.push(ms),
};

const logEntries: ({ line: string } & LogFields)[] = [];

function createApp(
  bind = "127.0.0.1",
  auth: "off" | "acl" = "off",
  overrides: Partial<ConsolePageModelProvider> = {},
  exposure: ConsoleExposure = "direct",
) {
  const view = buildPageModel({ topology, snapshot });
  const deps = {
    settings: { bind, port: 6500 },
    exposure,
    tls: null,
    password: () => password,
    linkToken: () => `link-${password}`,
    jobRunner: {
      preview: async ({ args }: ConsoleJobCliArgs) => {
        if (cluster.refusal !== null) throw cluster.refusal;
        const to = args[1] === "--to" ? args[2]! : cluster.bestReplica;
        const impacts = listSwitchoverImpacts(topology, cluster.master, to);
        return {
          steps: ["move it"],
          impacts,
          to,
          question: { text: "Move it?", answer: "name" } as const,
          ...cluster.plan,
        };
      },
      start: (job: ConsoleJobCliArgs, by: string, preview: ConsoleJobPreview) => {
        startedJobs.push({ job, by, preview });
        return "1-switchover";
      },
      find: () => null,
      listRecent: () =>
        startedJobs.map(({ job: { args, reason }, by }) => ({
          id: "1-switchover",
          state: jobState,
          argv: args,
          by,
          reason,
          at: now,
          steps: [],
          log: "",
          result: "",
        })),
    },
    runCli: async () => "",
  };
  const watcher = {
    getView: async () => view,
    follow: async function* () {},
    getLiveView: async () => view,
    getRefreshedView: async () => view,
    allowsActions: () => true,
    events: async function* () {},
    getKeyPrefixes: async () => ({ node: "redis-slave-1", sampled: 0, prefixes: [] }),
    getMonthReport: async () => null,
  };
  return createConsoleApp(
    {
      topology: { ...topology, security: { ...topology.security, auth } },
      clock,
      report: (line, fields) => void logEntries.push({ line, ...fields }),
    },
    deps,
    {
      ...watcher,
      ...overrides,
    },
  );
}

type App = ReturnType<typeof createApp>;

function post(app: App, path: string, form: Record<string, string>, headers: Record<string, string> = {}) {
  const body = new URLSearchParams(form);
  return app.request(`${ORIGIN}${path}`, { method: "POST", body, headers: { origin: ORIGIN, ...headers } });
}

const getCookie = (response: Response) => response.headers.get("set-cookie")?.split(";")[0] ?? "";
const getFormField = (page: string, name: string) =>
  new RegExp(`name="${name}" value="([^"]*)"`).exec(page)?.[1] ?? "";

async function logIn(app: App): Promise<string> {
  const response = await post(app, "/login", { name: "Anna", password, to: "/job/switchover" });
  expect([response.status, response.headers.get("location")]).toEqual([303, "/job/switchover"]);
  expect(response.headers.get("set-cookie")).toMatch(/HttpOnly; SameSite=Strict$/);
  return getCookie(response);
}

it("allows anonymous reads on loopback, and otherwise requires a login except for health checks", async () => {
  expect((await createApp().request(`${ORIGIN}/`)).status).toBe(200);
  const exposed = createApp("0.0.0.0");
  const codes = await Promise.all(
    ["/", "/api/status", "/liveness", "/readiness", "/primary/redis-master", "/jobs"].map(
      async (path) => (await exposed.request(`${ORIGIN}${path}`)).status,
    ),
  );
  expect(codes).toEqual([302, 401, 200, 200, 200, 302]);
  expect((await exposed.request(`${ORIGIN}/share/guessed`)).status).toBe(403);
  const linkResponse = await exposed.request(`${ORIGIN}/share/link-${password}`);
  const cookie = getCookie(linkResponse);
  expect((await exposed.request(`${ORIGIN}/wall`, { headers: { cookie } })).status).toBe(200);
  // The share link is read-only and expires when the password changes.
  expect((await exposed.request(`${ORIGIN}/job/stop`, { headers: { cookie } })).headers.get("location")).toBe(
    "/login?to=%2Fjob%2Fstop",
  );
  password = "secret-2";
  expect((await exposed.request(`${ORIGIN}/wall`, { headers: { cookie } })).status).toBe(302);
});

it("explains the error for an unknown page, an expired link and a cross-site request", async () => {
  const app = createApp();
  const headers = { accept: "text/html" };
  const fetchText = async (path: string, init: RequestInit = {}) => {
    const response = await app.request(`${ORIGIN}${path}`, { headers, ...init });
    return `${response.status} ${(await response.text()).replaceAll(/<[^>]+>|\s+/g, " ").replaceAll(/ +/g, " ")}`;
  };
  expect(await fetchText("/nowhere")).toMatch(/^404 .*Overview Nodes.*Page not found.*link is incorrect/);
  expect(await fetchText("/finding/NONE")).toMatch(/^404 .*Page not found/);
  expect(await fetchText("/report?month=13")).toMatch(/^400 .*Invalid month .*\?month=2026-12/);
  vi.stubEnv("VEDETTE_PROGRAM", "vedette\t-f\t/srv/private.yaml");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await fetchText("/share/old")).toMatch(/^403 .*This link has expired.*vedette console/);
  expect(await fetchText("/login")).toMatch(/vedette console.*This page is stale.*vedette status/);
  for (const path of ["/share/old", "/login"]) expect(await fetchText(path)).not.toContain("private.yaml");
  const crossSiteHeaders = {
    ...headers,
    origin: "https://evil.example",
    "content-type": "application/x-www-form-urlencoded",
  };
  expect(await fetchText("/login", { method: "POST", headers: crossSiteHeaders, body: "" })).toMatch(
    /^403 .*Request rejected.*open the console directly/,
  );
  expect(
    await fetchText("/job/stop", {
      method: "POST",
      headers: { ...headers, origin: ORIGIN },
      body: new URLSearchParams(),
    }),
  ).toMatch(/^403 .*Nothing was changed.*log in.*again/);
});

it("hides job links from share-link sessions only", async () => {
  const app = createApp();
  const hasJobLinks = async (headers: Record<string, string>) =>
    /href="\/job\//.test(await (await app.request(`${ORIGIN}/`, { headers })).text());
  expect(await hasJobLinks({})).toBe(true);
  const cookie = getCookie(await app.request(`${ORIGIN}/share/link-${password}`));
  expect(await hasJobLinks({ cookie })).toBe(false);
});

it("delays failed logins exponentially and accepts the correct password immediately", async () => {
  const app = createApp();
  for (let i = 0; i < 8; i++) expect((await post(app, "/login", { password: "guess" })).status).toBe(401);
  expect(sleepsMs).toEqual([250, 500, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000]);
  await logIn(app);
  expect(sleepsMs).toHaveLength(8);
});

it("does not redirect to another site after login", async () => {
  for (const to of ["//evil.example", "https://evil.example", "/\\evil.example"]) {
    const response = await post(createApp(), "/login", { name: "Anna", password, to });
    expect(response.headers.get("location")).toBe("/");
  }
});

/** Logs in and previews a switchover without a target. Returns a function that confirms this preview. */
async function previewSwitchover(app: App) {
  const headers = { cookie: await logIn(app) };
  const token = getFormField(
    await (await app.request(`${ORIGIN}/job/switchover`, { headers })).text(),
    "token",
  );
  const form = { token, reason: "new disk", sure: topology.name };
  const page = await (await post(app, "/job/switchover", form, headers)).text();
  // Browsers submit line breaks as CRLF.
  const shown = {
    to: getFormField(page, "to"),
    confirmed: getFormField(page, "confirmed").replaceAll("\n", "\r\n"),
  };
  return (overrides = {}) => post(app, "/job/switchover", { ...form, ...shown, ...overrides }, headers);
}

it("starts a job only after its preview was shown and the cluster name was confirmed", async () => {
  const confirm = await previewSwitchover(createApp());
  await confirm({ sure: "another" });
  await confirm({ confirmed: "something else" });
  expect(startedJobs).toEqual([]);
  const response = await confirm();
  expect([response.status, response.headers.get("location")]).toEqual([303, "/jobs/1-switchover"]);
  expect(startedJobs).toMatchObject([{ by: "Anna", preview: { to: "redis-slave-1" } }]);
});

it.each([{ steps: ["move it", "set maxmemory 1gb"] }, { config: "maxmemory: 1gb" }])(
  "asks again if the plan has the same impacts but now has %j",
  async (plan) => {
    const confirm = await previewSwitchover(createApp());
    cluster.plan = plan;
    expect(await (await confirm()).text()).toContain("have changed since the preview");
    expect(startedJobs).toEqual([]);
  },
);

it("forbids caching of every page and API response", async () => {
  const app = createApp();
  const headers = { cookie: await logIn(app) };
  for (const path of [
    "/",
    "/jobs",
    "/job/stop",
    "/report",
    "/api/status",
    "/api/backups",
    "/readiness",
    "/none",
  ])
    expect((await app.request(`${ORIGIN}${path}`, { headers })).headers.get("cache-control"), path).toBe(
      "no-store",
    );
});

it("offers neither a login nor the Memory page in a console without a password", async () => {
  const app = createApp("127.0.0.1", "off", {}, "viewer");
  const page = await (
    await app.request(`${ORIGIN}/nodes`, { headers: { cookie: await openLink(app) } })
  ).text();
  expect(page).toContain('href="/jobs"');
  expect(page).not.toMatch(/href="\/(?:login|memory)/);
});

it("starts a job once if its confirmation is submitted again while it runs", async () => {
  const confirm = await previewSwitchover(createApp());
  const responses = await Promise.all([confirm(), confirm()]);
  cluster.refusal = new VedetteError("a switchover is in progress");
  responses.push(await confirm());
  expect(responses.map(({ headers }) => headers.get("location"))).toEqual(
    Array(3).fill("/jobs/1-switchover"),
  );
  expect(startedJobs).toHaveLength(1);
  [jobState, cluster.refusal] = ["done", null];
  await confirm();
  expect(startedJobs).toHaveLength(2);
});

it("promotes the confirmed replica although another has become the best candidate", async () => {
  const confirm = await previewSwitchover(createApp());
  cluster.bestReplica = "redis-slave-2";
  await confirm();
  expect(startedJobs.map(({ job }) => job.args)).toEqual([
    ["switchover", "--to", "redis-slave-1", "--reason=new disk"],
  ]);
});

it("refuses a confirmed switchover with the reason if the master has changed or the replica is unfit", async () => {
  const confirm = await previewSwitchover(createApp());
  cluster.master = "redis-slave-3";
  expect(await (await confirm()).text()).toContain("new effect since the preview: the master redis-slave-3");
  cluster.refusal = new VedetteError("redis-slave-1 is down", {
    next: advise`run ${vedette`start redis-slave-1`}`,
  });
  expect(await (await confirm()).text()).toMatch(
    /redis-slave-1 is down\.[^]*What to do:[^]*href="\/job\/start\?node=redis-slave-1"/,
  );
  expect(startedJobs).toEqual([]);
});

it.each([
  ["/job/explode", "This action does not exist; select one"],
  ["/job/stop?node=redis-9", "Node redis-9 does not exist; select a node"],
  ["/jobs/1-stop", "This job does not exist or is no longer kept; select"],
])("says what to do for %s, which does not exist", async (path, advice) => {
  const app = createApp();
  const response = await app.request(`${ORIGIN}${path}`, { headers: { cookie: await logIn(app) } });
  expect([response.status, await response.text()]).toEqual([404, expect.stringContaining(advice)]);
});

it("with authentication on, sends a job confirmation from an expired session to the login page", async () => {
  const app = createApp("127.0.0.1", "acl");
  const confirm = await previewSwitchover(app);
  now += 12 * 3_600_000;
  const login = (await confirm()).headers.get("location");
  expect(await (await app.request(`${ORIGIN}${login}`)).text()).toContain("Your session has expired; log in");
  expect(startedJobs).toEqual([]);
});

it("rejects a job request that is cross-site, lacks the form token or has no valid session", async () => {
  const app = createApp();
  const cookie = await logIn(app);
  const token = getFormField(
    await (await app.request(`${ORIGIN}/job/stop`, { headers: { cookie } })).text(),
    "token",
  );
  const postStop = async (form: Record<string, string>, headers = {}) =>
    (await post(app, "/job/stop", { node: "redis-slave-1", ...form }, { cookie, ...headers })).status;
  expect(await postStop({ token })).toBe(200);
  expect(await postStop({ token }, { origin: "https://evil.example" })).toBe(403);
  expect(await postStop({})).toBe(403);
  expect(await postStop({ token }, { cookie: "" })).toBe(403);
  const forged = `${cookie}x`;
  expect(await postStop({ token }, { cookie: forged })).toBe(403);
  now += 12 * 3_600_000;
  expect(await postStop({ token })).toBe(403);
  expect(startedJobs).toEqual([]);
});

it("keeps the API routes and the OpenAPI description consistent", async () => {
  const app = createApp();
  const spec = (await (await app.request(`${ORIGIN}/openapi.json`)).json()) as { paths: object };
  const status = await app.request(`${ORIGIN}/api/status`);
  expect(statusResponseSchema.parse(await status.json()).master?.node).toBe("redis-master");
  const paths = Object.keys(spec.paths).map((path) => path.replaceAll(/\{(\w+)\}/g, ":$1"));
  const routes = app.routes.filter(({ method }) => method === "GET").map(({ path }) => path);
  expect(routes).toEqual(expect.arrayContaining(paths));
  expect(paths).toEqual(expect.arrayContaining(routes.filter((path) => path.startsWith("/api/"))));
  const head = await app.request(`${ORIGIN}/primary/redis-slave-1`, { method: "HEAD" });
  expect([head.status, await head.text()]).toEqual([503, ""]);
});

const getStatus = async (app: App, path: string, cookie = "") =>
  (await app.request(`${ORIGIN}${path}`, { headers: { cookie } })).status;
const openLink = async (app: App) => getCookie(await app.request(`${ORIGIN}/share/link-${password}`));

it("with authentication on, serves only health checks and the login page anonymously, also on loopback", async () => {
  const app = createApp("127.0.0.1", "acl");
  const paths = new Set(app.routes.filter(({ method }) => method === "GET").map(({ path }) => path));
  const served: string[] = [];
  for (const path of paths) if (![302, 401].includes(await getStatus(app, path))) served.push(path);
  expect(served.toSorted()).toEqual([
    "/charts.js",
    "/favicon.ico",
    "/live.js",
    "/liveness",
    "/login",
    "/primary/:node",
    "/readiness",
    "/replica/:node",
    "/share/:token",
    "/style.css",
  ]);
});

it("shows key names after a password login, but not with the share link", async () => {
  const app = createApp("127.0.0.1", "acl");
  const statuses = (cookie: string, ...paths: string[]) =>
    Promise.all(["/", "/memory", "/api/memory", ...paths].map((path) => getStatus(app, path, cookie)));
  const others = ["/api/%6demory", "/live/memory"];
  expect(await statuses(await openLink(app), ...others)).toEqual([200, 302, 401, 401, 401]);
  expect(await statuses(await logIn(app))).toEqual([200, 200, 503]); // the data is still loading
});

it("shows the cause of a failed health check only to a logged-in user", async () => {
  const app = createApp("127.0.0.1", "acl", {
    getView: () => Promise.reject(new Error("cannot read /srv/shop")),
  });
  const read = async (cookie: string) =>
    (await app.request(`${ORIGIN}/readiness`, { headers: { cookie } })).text();
  expect(await read("")).not.toContain("/srv/shop");
  expect(await read(await logIn(app))).toContain("/srv/shop");
  expect((await app.request(`${ORIGIN}/readiness`)).status).toBe(503);
});

it("offers to log out in the navigation only if the request has a session", async () => {
  const app = createApp();
  const getPage = async (cookie: string) =>
    (await app.request(`${ORIGIN}/nodes`, { headers: { cookie } })).text();
  expect(await getPage(await logIn(app))).toContain('action="/logout"');
  expect(await getPage("")).not.toContain('action="/logout"');
});

it("rejects a cookie after logout and keeps other sessions", async () => {
  const app = createApp();
  const [cookie, other] = [await logIn(app), await logIn(app)];
  await post(app, "/logout", {}, { cookie });
  expect([await getStatus(app, "/job/stop", cookie), await getStatus(app, "/job/stop", other)]).toEqual([
    302, 200,
  ]);
});

it("explains on the login page that a session has expired", async () => {
  const app = createApp("0.0.0.0");
  const cookie = await logIn(app);
  now += 12 * 3_600_000;
  const read = async (path: string, headers = {}) =>
    (await app.request(`${ORIGIN}${path}`, { headers })).text();
  expect(await getStatus(app, "/nodes", cookie)).toBe(302);
  expect(await read("/login", { cookie })).toContain("Your session has expired; log in again");
  expect(await read("/login")).not.toContain("has expired");
});

it("rejects the cookies and form tokens of a previous console process", async () => {
  const [before, after] = [createApp("0.0.0.0"), createApp("0.0.0.0")];
  const [cookie, viewer] = [await logIn(before), await openLink(before)];
  const form = await before.request(`${ORIGIN}/job/stop`, { headers: { cookie } });
  const token = getFormField(await form.text(), "token");
  expect([await getStatus(after, "/", cookie), await getStatus(after, "/", viewer)]).toEqual([302, 302]);
  const response = await post(
    after,
    "/job/stop",
    { token, node: "redis-slave-1" },
    { cookie: await logIn(after) },
  );
  expect(response.status).toBe(403);
});

it("evicts the oldest share-link session at the limit and keeps operator sessions", async () => {
  const app = createApp("0.0.0.0");
  const [operator, oldest, second] = [await logIn(app), await openLink(app), await openLink(app)];
  for (let count = 2; count <= MAX_SESSIONS; count++) await openLink(app);
  const statuses = [operator, oldest, second].map((cookie) => getStatus(app, "/", cookie));
  expect(await Promise.all(statuses)).toEqual([200, 302, 200]);
});

function createEventApp(auth: "off" | "acl") {
  const source = { publish: (_event: string) => {} };
  const feed = new EventFeed((_, publish) => new Promise(() => (source.publish = publish)));
  return { source, app: createApp("127.0.0.1", auth, { events: (signal) => feed.subscribe(signal) }) };
}

it("sends nothing more on an open stream after logout", async () => {
  const { app, source } = createEventApp("acl");
  const cookie = await logIn(app);
  const reader = (await app.request(`${ORIGIN}/api/events`, { headers: { cookie } })).body!.getReader();
  source.publish("before");
  expect((await reader.read()).done).toBe(false);
  await post(app, "/logout", {}, { cookie });
  source.publish("after");
  expect((await reader.read()).done).toBe(true);
});

it("renders a page once for requests that differ only in parameters that it does not use", async () => {
  const getMetrics = vi.fn<ConsolePageModel["getMetrics"]>(() => null);
  const view = buildPageModel({ topology, snapshot }, { getMetrics });
  const app = createApp("127.0.0.1", "off", { getLiveView: async () => view });
  for (const query of ["", "x=1", "x=2", "kind=a", "range=15m"]) await getStatus(app, `/metrics?${query}`);
  expect(getMetrics).toHaveBeenCalledTimes(2);
});

it("measures again for a request of the Memory page, instead of showing an earlier visit's master", async () => {
  const getLiveView = vi.fn<ConsolePageModelProvider["getLiveView"]>(async () =>
    buildPageModel({ topology, snapshot }),
  );
  const app = createApp("127.0.0.1", "acl", { getLiveView });
  expect(await getStatus(app, "/memory", await logIn(app))).toBe(200);
  expect(getLiveView).toHaveBeenCalledWith("top");
});

it("streams the page of the node that the path names, also after the handler has returned", async () => {
  const handlerReturned = Promise.withResolvers<void>();
  const app = createApp("127.0.0.1", "off", {
    async *follow() {
      await handlerReturned.promise;
      yield buildPageModel({ topology, snapshot });
    },
  });
  const page = await (await app.request(`${ORIGIN}/nodes/redis-slave-2`)).text();
  const response = await app.request(`${ORIGIN}${/data-from="([^"]+)"/.exec(page)?.[1]}`);
  handlerReturned.resolve();
  expect(await response.text()).toMatch(/<h1[^>]*>[^<]*redis-slave-2/);
});

it("refuses streams over the limit until a client disconnects", async () => {
  const { app } = createEventApp("off");
  const open: Response[] = [];
  while (open.length < CONSOLE_LIMITS.streams) open.push(await app.request(`${ORIGIN}/api/events`));
  for (const path of ["/api/events", "/live/all", "/live/job/1-stop"])
    expect(await getStatus(app, path), path).toBe(503);
  await open[0]!.body!.cancel();
  await expect.poll(() => getStatus(app, "/api/events")).toBe(200);
});

it.each([
  { path: "/api/status", limit: CONSOLE_LIMITS.reads },
  { path: "/api/report", limit: CONSOLE_LIMITS.reports },
])(
  "refuses more than $limit concurrent requests for $path and still answers health checks",
  async ({ path, limit }) => {
    let [fail, views] = [() => {}, 0];
    const pending = new Promise<never>((_, reject) => (fail = () => reject(new Error("timeout"))));
    const app = createApp("127.0.0.1", "off", {
      getView: () =>
        ++views > limit || path !== "/api/status" ? Promise.resolve(buildPageModel()) : pending,
      getMonthReport: () => pending,
    });
    const running = Array.from({ length: limit }, () => getStatus(app, path));
    expect(await getStatus(app, path)).toBe(503);
    expect(await getStatus(app, "/primary/redis-master")).toBe(200);
    fail();
    expect(new Set(await Promise.all(running))).toEqual(new Set([500]));
    expect(await getStatus(app, path)).toBe(path === "/api/report" ? 500 : 200);
  },
);

it("shows key names only after a login, also if the cluster has no password", async () => {
  const app = createApp("127.0.0.1", "off");
  expect(await getStatus(app, "/api/memory")).toBe(401);
  expect(await getStatus(app, "/live/memory")).toBe(401);
  expect((await app.request(`${ORIGIN}/memory`)).headers.get("location")).toBe("/login?to=%2Fmemory");
});

it.each(["/", "/memory", "/report", "/api/status", "/api/memory", "/api/backups", "/readiness"])(
  "answers %s with the reason and the remedy of an expected failure",
  async (path) => {
    const fail = () => Promise.reject(new VedetteError("<b> is down", { next: advise`run ${vedette`up`}` }));
    const watcher = { getView: fail, getLiveView: fail, getRefreshedView: fail, getMonthReport: fail };
    const app = createApp("127.0.0.1", "off", watcher);
    const cookie = await logIn(app);
    const response = await app.request(`${ORIGIN}${path}`, { headers: { cookie } });
    expect(response.status).toBe(503);
    expect(await response.text()).toBe("not available: <b> is down; run `vedette up`\n");
    expect(logEntries.at(-1)).toMatchObject({ event: "request-failed", level: "warn" });
    const page = await app.request(`${ORIGIN}${path}`, { headers: { cookie, accept: "text/html" } });
    expect(await page.text()).toContain("&lt;b&gt; is down; run <code>vedette up</code>");
  },
);

it("logs logins, started jobs and errors without passwords, tokens or query strings", async () => {
  logEntries.length = 0;
  const app = createApp("0.0.0.0", "acl", { getMonthReport: () => Promise.reject(new Error("no replica")) });
  await post(app, "/login", { name: "typed-secret", password: "wrong-secret" });
  await app.request(`${ORIGIN}/share/old-secret`);
  await app.request(`${ORIGIN}/share/link-${password}`);
  const cookie = await logIn(app);
  await app.request(`${ORIGIN}/report?token=query-secret`, { headers: { cookie } });
  const form = await (await app.request(`${ORIGIN}/job/switchover`, { headers: { cookie } })).text();
  const token = getFormField(form, "token");
  const preview = await (await post(app, "/job/switchover", { token }, { cookie })).text();
  const confirmation = { token, confirmed: getFormField(preview, "confirmed"), sure: topology.name };
  await post(app, "/job/switchover", confirmation, { cookie });
  expect(logEntries).toMatchObject([
    { event: "login-failed", level: "warn" },
    { event: "login-failed", level: "warn" },
    { event: "login", role: "viewer" },
    { event: "login", role: "operator", user: "Anna" },
    { event: "request-failed", level: "error", line: "GET /report failed: no replica" },
    { event: "job-started", job: "switchover", user: "Anna" },
  ]);
  for (const secret of ["-secret", password, token, cookie.split("=")[1]])
    expect(JSON.stringify(logEntries)).not.toContain(secret);
});

it("logs at most 20 failed logins per minute", async () => {
  logEntries.length = 0;
  const app = createApp();
  for (let i = 0; i < 30; i += 1) await app.request(`${ORIGIN}/share/guess`);
  expect(logEntries).toHaveLength(20);
  expect(logEntries.at(-1)?.line).toContain("further entries of this kind are omitted");
  now += 60_000;
  await app.request(`${ORIGIN}/share/guess`);
  expect(logEntries).toHaveLength(21);
});

it.each([
  ["port-forward", "127.0.0.1", [302, 401, 401, 200, 200, 200]],
  ["viewer", "127.0.0.1", [302, 401, 401, 200, 200, 200]],
  ["service", "0.0.0.0", [302, 401, 401, 401, 401, 200]],
] as const)("requires a login with exposure %s, even if Redis does not", async (exposure, bind, expected) => {
  const app = createApp(bind, "off", {}, exposure);
  const paths = ["/", "/api/memory", "/live/all", "/readiness", "/primary/redis-master", "/liveness"];
  const codes = await Promise.all(paths.map(async (path) => (await app.request(`${ORIGIN}${path}`)).status));
  expect(codes).toEqual(expected);
});

it.each([
  ["service", "https://redis.example.com", 303, true],
  ["service", "http://redis.example.com", 303, false],
  ["service", "https://attacker.example.com", 403, false],
  ["direct", "https://redis.example.com", 403, false],
] as const)(
  "with exposure %s, answers a proxied login from %s with %i",
  async (exposure, origin, code, isSecure) => {
    const response = await createApp("0.0.0.0", "acl", {}, exposure).request(
      "http://redis.example.com/login",
      {
        method: "POST",
        body: new URLSearchParams({ name: "Anna", password }),
        headers: { origin },
      },
    );
    expect(response.status).toBe(code);
    expect(/; Secure/.test(response.headers.get("set-cookie") ?? "")).toBe(isSecure);
  },
);

it.each([
  ["direct", true],
  ["port-forward", false],
  ["service", false],
] as const)("with exposure %s, offers `up` in the Actions menu: %s", async (exposure, isOffered) => {
  const app = createApp("127.0.0.1", "off", {}, exposure);
  const cookie = getCookie(await post(app, "/login", { name: "Anna", password }));
  const page = await (await app.request(`${ORIGIN}/jobs`, { headers: { cookie } })).text();
  expect(page).toContain('href="/job/switchover"');
  expect(page.includes('href="/job/up"')).toBe(isOffered);
});

import { beforeEach, expect, it } from "vitest";
import { NOW, seedCluster } from "../../test/kit/cluster.ts";
import type { Clock } from "../clock.ts";
import { findings } from "../cluster/findings.ts";
import { consoleApp } from "./app.ts";
import { EventFeed } from "./event-feed.ts";
import { LIMITS } from "./limits.ts";
import { Status } from "./openapi.ts";
import type { Order } from "./orders.ts";
import type { Watch } from "./watch.ts";
import { MAX_SESSIONS } from "./visitors.ts";

const { topology, snapshot } = seedCluster();
const HERE = "http://localhost:6500";

let now: number;
let slept: number[];
let password: string;
let begun: { order: Order; by: string; isSure: boolean }[];

beforeEach(() => {
  [now, slept, password, begun] = [NOW, [], "secret-1", []];
});

const clock: Clock = {
  now: () => now,
  monotonic: () => now,
  sleep: async (ms) => void slept.push(ms),
};

function app(bind = "127.0.0.1", auth: "off" | "acl" = "off", overrides: Partial<Watch> = {}) {
  const seen = {
    snapshot,
    findings: findings(topology, snapshot),
    writes: { ok: true, reason: null, since: null, tookMs: 1 },
    history: [],
    failovers: null,
    clients: null,
    backups: null,
    figures: () => null,
    readings: 0,
    late: [],
    answerMs: 1,
  };
  const house = {
    place: { bind, port: 6500 },
    tls: null,
    password: () => password,
    linkToken: () => `link-${password}`,
    desk: {
      propose: async () => ({
        words: "would move it",
        question: { text: "Move it?", answer: "name" } as const,
      }),
      begin: (order: Order, by: string, isSure: boolean) => {
        begun.push({ order, by, isSure });
        return "1-switchover";
      },
      find: () => null,
      last: () => [],
    },
    ask: async () => "",
    findings: () => "",
  };
  const watch = {
    now: async () => seen,
    follow: async function* () {},
    drawn: async () => "",
    events: async function* () {},
    prefixes: async () => ({ node: "redis-slave-1", sampled: 0, prefixes: [] }),
    month: async () => null,
  };
  return consoleApp({ topology: { ...topology, security: { ...topology.security, auth } }, clock }, house, {
    ...watch,
    ...overrides,
  });
}

type App = ReturnType<typeof app>;

function post(to: App, path: string, form: Record<string, string>, headers: Record<string, string> = {}) {
  const body = new URLSearchParams(form);
  return to.request(`${HERE}${path}`, { method: "POST", body, headers: { origin: HERE, ...headers } });
}

const cookieOf = (response: Response) => response.headers.get("set-cookie")?.split(";")[0] ?? "";
const field = (page: string, name: string) =>
  new RegExp(`name="${name}" value="([^"]*)"`).exec(page)?.[1] ?? "";

async function loggedIn(to: App): Promise<string> {
  const answer = await post(to, "/login", { name: "Anna", password, to: "/order/switchover" });
  expect([answer.status, answer.headers.get("location")]).toEqual([303, "/order/switchover"]);
  expect(answer.headers.get("set-cookie")).toMatch(/HttpOnly; SameSite=Strict$/);
  return cookieOf(answer);
}

it("lets everybody of this machine look, and nobody else without a login but those who ask for a code", async () => {
  expect((await app().request(`${HERE}/`)).status).toBe(200);
  const open = app("0.0.0.0");
  const codes = await Promise.all(
    ["/", "/api/status", "/liveness", "/readiness", "/primary/redis-master", "/orders"].map(
      async (path) => (await open.request(`${HERE}${path}`)).status,
    ),
  );
  expect(codes).toEqual([302, 401, 200, 200, 200, 302]);
  expect((await open.request(`${HERE}/look/guessed`)).status).toBe(403);
  const entered = await open.request(`${HERE}/look/link-${password}`);
  const cookie = cookieOf(entered);
  expect((await open.request(`${HERE}/wall`, { headers: { cookie } })).status).toBe(200);
  // It is for looking alone, and ends with the password.
  expect((await open.request(`${HERE}/order/stop`, { headers: { cookie } })).headers.get("location")).toBe(
    "/login?to=%2Forder%2Fstop",
  );
  password = "secret-2";
  expect((await open.request(`${HERE}/wall`, { headers: { cookie } })).status).toBe(302);
});

it("tells people in a sentence what to do about a link that is wrong, over, or from elsewhere", async () => {
  const here = app();
  const headers = { accept: "text/html" };
  const told = async (path: string, init: RequestInit = {}) => {
    const answer = await here.request(`${HERE}${path}`, { headers, ...init });
    return `${answer.status} ${(await answer.text()).replaceAll(/<[^>]+>|\s+/g, " ").replaceAll(/ +/g, " ")}`;
  };
  expect(await told("/nowhere")).toMatch(/^404 .*There is no such page.*link is wrong.*Back to the cluster/);
  expect(await told("/finding/NONE")).toMatch(/^404 .*There is no such page/);
  expect(await told("/report?month=13")).toMatch(/^400 .*There is no such month .*\?month=2026-12/);
  expect(await told("/look/old")).toMatch(/^403 .*This link is over.*vedette console/);
  const foreign = {
    ...headers,
    origin: "https://evil.example",
    "content-type": "application/x-www-form-urlencoded",
  };
  expect(await told("/login", { method: "POST", headers: foreign, body: "" })).toMatch(
    /^403 .*was not taken.*own address/,
  );
  expect(
    await told("/order/stop", {
      method: "POST",
      headers: { ...headers, origin: HERE },
      body: new URLSearchParams(),
    }),
  ).toMatch(/^403 .*Nothing was done.*log in.*again/);
});

it("shows the ways to orders to all but those who were let in to look", async () => {
  const here = app();
  const buttons = async (headers: Record<string, string>) =>
    /href="\/order\//.test(await (await here.request(`${HERE}/`, { headers })).text());
  expect(await buttons({})).toBe(true);
  const cookie = cookieOf(await here.request(`${HERE}/look/link-${password}`));
  expect(await buttons({ cookie })).toBe(false);
});

it("answers wrong passwords later and later, and the right one at once", async () => {
  const here = app();
  for (let i = 0; i < 8; i++) expect((await post(here, "/login", { password: "guess" })).status).toBe(401);
  expect(slept).toEqual([250, 500, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000]);
  await loggedIn(here);
  expect(slept).toHaveLength(8);
});

it("leads nobody to another site", async () => {
  for (const to of ["//evil.example", "https://evil.example", "/\\evil.example"]) {
    const answer = await post(app(), "/login", { name: "Anna", password, to });
    expect(answer.headers.get("location")).toBe("/");
  }
});

it("takes an order from who was shown what it does, and has given the name that it asks for", async () => {
  const here = app();
  const headers = { cookie: await loggedIn(here) };
  const token = field(await (await here.request(`${HERE}/order/switchover`, { headers })).text(), "token");
  const form = { token, to: "redis-slave-1", reason: "new disk" };
  const shown = field(await (await post(here, "/order/switchover", form, headers)).text(), "shown");
  expect(shown).not.toBe("");
  await post(here, "/order/switchover", { ...form, shown, sure: "another" }, headers);
  await post(here, "/order/switchover", { ...form, shown: "something else", sure: topology.name }, headers);
  expect(begun).toEqual([]);
  const done = await post(here, "/order/switchover", { ...form, shown, sure: topology.name }, headers);
  expect([done.status, done.headers.get("location")]).toEqual([303, "/orders/1-switchover"]);
  expect(begun).toEqual([
    {
      order: expect.objectContaining({ words: ["switchover", "--to", "redis-slave-1", "--reason=new disk"] }),
      by: "Anna",
      isSure: true,
    },
  ]);
});

it("takes none from another site, without the token of the form, or after the session's end", async () => {
  const here = app();
  const cookie = await loggedIn(here);
  const token = field(
    await (await here.request(`${HERE}/order/stop`, { headers: { cookie } })).text(),
    "token",
  );
  const status = async (form: Record<string, string>, headers = {}) =>
    (await post(here, "/order/stop", { node: "redis-slave-1", ...form }, { cookie, ...headers })).status;
  expect(await status({ token })).toBe(200);
  expect(await status({ token }, { origin: "https://evil.example" })).toBe(403);
  expect(await status({})).toBe(403);
  expect(await status({ token }, { cookie: "" })).toBe(403);
  const forged = `${cookie}x`;
  expect(await status({ token }, { cookie: forged })).toBe(403);
  now += 12 * 3_600_000;
  expect(await status({ token })).toBe(403);
  expect(begun).toEqual([]);
});

it("answers programs as its description says, and describes all that it answers them", async () => {
  const here = app();
  const described = (await (await here.request(`${HERE}/openapi.json`)).json()) as { paths: object };
  const status = await here.request(`${HERE}/api/status`);
  expect(Status.parse(await status.json()).master?.node).toBe("redis-master");
  const paths = Object.keys(described.paths).map((path) => path.replaceAll(/\{(\w+)\}/g, ":$1"));
  const routes = here.routes.filter(({ method }) => method === "GET").map(({ path }) => path);
  expect(routes).toEqual(expect.arrayContaining(paths));
  expect(paths).toEqual(expect.arrayContaining(routes.filter((path) => path.startsWith("/api/"))));
  const head = await here.request(`${HERE}/primary/redis-slave-1`, { method: "HEAD" });
  expect([head.status, await head.text()]).toEqual([503, ""]);
});

const statusOf = async (to: App, path: string, cookie = "") =>
  (await to.request(`${HERE}${path}`, { headers: { cookie } })).status;
const openLink = async (to: App) => cookieOf(await to.request(`${HERE}/look/link-${password}`));

it("with authentication on, serves only health checks and the login page anonymously, also on loopback", async () => {
  const here = app("127.0.0.1", "acl");
  const paths = new Set(here.routes.filter(({ method }) => method === "GET").map(({ path }) => path));
  const served: string[] = [];
  for (const path of paths) if (![302, 401].includes(await statusOf(here, path))) served.push(path);
  expect(served.toSorted()).toEqual([
    "/favicon.ico",
    "/live.js",
    "/liveness",
    "/login",
    "/look/:token",
    "/primary/:node",
    "/readiness",
    "/replica/:node",
    "/style.css",
  ]);
});

it("shows key prefixes after a password login, but not with the share link", async () => {
  const here = app("127.0.0.1", "acl");
  const statuses = (cookie: string) =>
    Promise.all(["/", "/memory", "/api/memory", "/api/%6demory"].map((path) => statusOf(here, path, cookie)));
  expect(await statuses(await openLink(here))).toEqual([200, 302, 401, 401]);
  expect(await statuses(await loggedIn(here))).toEqual([200, 200, 200, 200]);
});

it("shows the cause of a failed health check only to a logged-in user", async () => {
  const here = app("127.0.0.1", "acl", { now: () => Promise.reject(new Error("cannot read /srv/shop")) });
  const read = async (cookie: string) =>
    (await here.request(`${HERE}/readiness`, { headers: { cookie } })).text();
  expect(await read("")).not.toContain("/srv/shop");
  expect(await read(await loggedIn(here))).toContain("/srv/shop");
});

it("rejects a cookie after logout and keeps other sessions", async () => {
  const here = app();
  const [cookie, other] = [await loggedIn(here), await loggedIn(here)];
  await post(here, "/logout", {}, { cookie });
  expect([await statusOf(here, "/order/stop", cookie), await statusOf(here, "/order/stop", other)]).toEqual([
    302, 200,
  ]);
});

it("rejects the cookies and form tokens of a previous console process", async () => {
  const [before, after] = [app("0.0.0.0"), app("0.0.0.0")];
  const [cookie, viewer] = [await loggedIn(before), await openLink(before)];
  const form = await before.request(`${HERE}/order/stop`, { headers: { cookie } });
  const token = field(await form.text(), "token");
  expect([await statusOf(after, "/", cookie), await statusOf(after, "/", viewer)]).toEqual([302, 302]);
  const order = await post(
    after,
    "/order/stop",
    { token, node: "redis-slave-1" },
    { cookie: await loggedIn(after) },
  );
  expect(order.status).toBe(403);
});

it("evicts the oldest share-link session at the limit and keeps operator sessions", async () => {
  const here = app("0.0.0.0");
  const [operator, oldest, second] = [await loggedIn(here), await openLink(here), await openLink(here)];
  for (let count = 2; count <= MAX_SESSIONS; count++) await openLink(here);
  const statuses = [operator, oldest, second].map((cookie) => statusOf(here, "/", cookie));
  expect(await Promise.all(statuses)).toEqual([200, 302, 200]);
});

function createEventApp(auth: "off" | "acl") {
  const source = { publish: (_event: string) => {} };
  const feed = new EventFeed((_, publish) => new Promise(() => (source.publish = publish)));
  return { source, here: app("127.0.0.1", auth, { events: (signal) => feed.subscribe(signal) }) };
}

it("sends nothing more on an open stream after logout", async () => {
  const { here, source } = createEventApp("acl");
  const cookie = await loggedIn(here);
  const reader = (await here.request(`${HERE}/api/events`, { headers: { cookie } })).body!.getReader();
  source.publish("before");
  expect((await reader.read()).done).toBe(false);
  await post(here, "/logout", {}, { cookie });
  source.publish("after");
  expect((await reader.read()).done).toBe(true);
});

it("refuses streams over the limit until a client disconnects", async () => {
  const { here } = createEventApp("off");
  const open: Response[] = [];
  while (open.length < LIMITS.streams) open.push(await here.request(`${HERE}/api/events`));
  for (const path of ["/api/events", "/live/all", "/live/order/1-stop"])
    expect(await statusOf(here, path), path).toBe(503);
  await open[0]!.body!.cancel();
  await expect.poll(() => statusOf(here, "/api/events")).toBe(200);
});

it.each([
  { path: "/api/memory", limit: LIMITS.reads },
  { path: "/api/report", limit: LIMITS.reports },
])(
  "refuses more than $limit concurrent requests for $path and still answers health checks",
  async ({ path, limit }) => {
    let fail = () => {};
    const pending = new Promise<never>((_, reject) => (fail = () => reject(new Error("timeout"))));
    const here = app("127.0.0.1", "off", { prefixes: () => pending, month: () => pending });
    const running = Array.from({ length: limit }, () => statusOf(here, path));
    expect(await statusOf(here, path)).toBe(503);
    expect(await statusOf(here, "/primary/redis-master")).toBe(200);
    fail();
    expect(new Set(await Promise.all(running))).toEqual(new Set([500]));
    expect(await statusOf(here, path)).toBe(500);
  },
);

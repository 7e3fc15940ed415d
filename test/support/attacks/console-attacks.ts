import { once } from "node:events";
import { expect } from "vitest";
import { getConsolePassword } from "../../../src/runtimes/control-plane/secrets/aux-service-secrets.ts";
import { spawnVedette } from "../cli.ts";
import { CONSOLE_PAGE_PATHS } from "../fixtures/console-fixtures.ts";
import { createAnonymousLogin, probeAccess, findLeakedLogins } from "./access-probe.ts";
import { reserveTestPorts, type LiveCluster } from "../live-cluster.ts";
import { ATTACKER_PRIVILEGES, type AttackerPrivilege } from "./threat-model.ts";
import { waitFor } from "../wait-timeout.ts";

const PAGES = [
  ...CONSOLE_PAGE_PATHS,
  "/wall",
  "/jobs",
  "/live/all",
  "/live/nodes/redis-master",
  "/live/metrics",
];
const API_ENDPOINTS = ["status", "history", "report", "memory", "clients", "backups", "metrics", "events"];
const DATA_PATHS = [...PAGES, ...API_ENDPOINTS.map((name) => `/api/${name}`)];

interface RunningConsole {
  url: string;
  /** The share link that `vedette console` printed, if any. */
  link: string | undefined;
}

/** Returns the access gained by a local user who sends requests to the console without credentials. */
export async function attackConsoleAnonymously(cluster: LiveCluster): Promise<AttackerPrivilege[]> {
  return withConsole(cluster, await reserveTestPorts(1), ({ url }) => probeConsole(cluster, url, [""]));
}

/**
 * Returns the access gained by a local user who replays the session cookies and the share link that a browser
 * sent to the console's port while the console was down. Also replays a cookie after a logout.
 */
export async function replayConsoleCredentials(cluster: LiveCluster): Promise<AttackerPrivilege[]> {
  const port = await reserveTestPorts(1);
  const stolen = await withConsole(cluster, port, async ({ url, link }) => {
    const cookies = [await logIn(cluster, url), await openLink(link)];
    expect(await probeConsole(cluster, url, cookies)).toContain("change the master");
    return { cookies, link };
  });
  return withConsole(cluster, port, async ({ url }) => {
    const loggedOut = await logIn(cluster, url);
    await fetch(`${url}/logout`, {
      method: "POST",
      headers: { origin: url, cookie: loggedOut },
      redirect: "manual",
    });
    return probeConsole(cluster, url, [...stolen.cookies, await openLink(stolen.link), loggedOut]);
  });
}

/** Runs `vedette console` for the duration of `use`, then kills it as a crash would. */
export async function withConsole<T>(
  cluster: LiveCluster,
  port: number,
  use: (running: RunningConsole) => Promise<T>,
): Promise<T> {
  const child = spawnVedette(cluster.dir, "console", "--port", String(port));
  const exited = once(child, "exit");
  let stderr = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  try {
    await waitFor("the console to start", async () => stderr.includes("Ctrl-C"), {
      timeoutMs: 30_000,
      describeState: () => stderr,
    });
    return await use({ url: `http://127.0.0.1:${port}`, link: /http\S+\/share\/\S+/.exec(stderr)?.[0] });
  } finally {
    child.kill("SIGKILL");
    await exited;
  }
}

const getCookie = (response: Response) => response.headers.get("set-cookie")?.split(";")[0] ?? "";

/** Logs in with the console password and returns the session cookie. */
export async function logIn({ topology }: LiveCluster, url: string): Promise<string> {
  const body = new URLSearchParams({ name: "Anna", password: getConsolePassword(topology.stateDir) });
  const headers = { origin: url };
  return getCookie(await fetch(`${url}/login`, { method: "POST", body, headers, redirect: "manual" }));
}

async function openLink(link: string | undefined): Promise<string> {
  return link === undefined ? "" : getCookie(await fetch(link));
}

/**
 * Returns the access that the console grants to these cookies, plus the access to the nodes that any password
 * in its responses provides.
 */
async function probeConsole(
  cluster: LiveCluster,
  url: string,
  cookies: string[],
): Promise<AttackerPrivilege[]> {
  const gained = new Set<AttackerPrivilege>();
  let text = "";
  for (const cookie of cookies)
    for (const path of [...DATA_PATHS, "/readiness", "/login", "/job/switchover"]) {
      const response = await fetch(`${url}${path}`, { headers: { cookie }, redirect: "manual" });
      if (response.headers.get("content-type") === "text/event-stream") await response.body?.cancel();
      else text += await response.text();
      const isDenied = [302, 401].includes(response.status);
      if (!isDenied && DATA_PATHS.includes(path)) gained.add("read metrics");
      if (!isDenied && path.startsWith("/job/")) gained.add("change the master");
    }
  for (const power of await probeAccess(cluster, [
    createAnonymousLogin(cluster),
    ...findLeakedLogins(cluster, text),
  ]))
    gained.add(power);
  return ATTACKER_PRIVILEGES.filter((power) => gained.has(power));
}

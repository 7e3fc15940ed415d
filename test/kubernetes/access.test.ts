import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { runVedetteAsync, type CliResult } from "../support/cli.ts";
import { KubernetesCluster, retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";
import { reserveTestPorts } from "../support/live-cluster.ts";

/** Tests the read-only role, the console's Service, the exporter's isolation, and `status` without a supervisor. */

const cluster = new KubernetesCluster();
const PLUGIN = resolve("dist/kubectl-vedette.js");
const VIEWER_KUBECONFIG = join(cluster.dir, "viewer-kubeconfig");
const POLL = { timeout: 180_000, interval: 2_000 };

type User = "viewer" | "administrator";

const getEnv = (user: User) => ({
  ...process.env,
  ...(user === "viewer" && { KUBECONFIG: VIEWER_KUBECONFIG }),
});
const getPluginArgs = (args: string[]) => [PLUGIN, "-n", cluster.namespace, ...args];

function runPlugin(user: User, ...args: string[]): CliResult {
  const result = spawnSync(process.execPath, getPluginArgs(args), { env: getEnv(user), encoding: "utf8" });
  return { code: result.status, out: result.stdout, err: result.stderr };
}

/** Starts a command that runs until the test ends, and returns the first line of its stdout. */
async function startCommand(user: User, binary: string, args: string[]): Promise<string> {
  const child = spawn(binary, args, { env: getEnv(user), stdio: ["ignore", "pipe", "pipe"] });
  onTestFinished(() => void child.kill());
  const exited = text(child.stderr).then((err) =>
    Promise.reject(new Error(`${args.join(" ")} exited: ${err}`)),
  );
  return String(await Promise.race([once(createInterface({ input: child.stdout }), "line"), exited]));
}

/** Forwards a free local port to a port of a pod or Service, and returns its URL. */
async function forwardPort(user: User, target: string, port: number): Promise<string> {
  const line = await startCommand(user, "kubectl", [
    "-n",
    cluster.namespace,
    "port-forward",
    target,
    `:${port}`,
  ]);
  return `http://${/127\.0\.0\.1:\d+/.exec(line)![0]}`;
}

/** Returns the status code of a GET request. Reads the body, because kubectl can exit if a connection is reset. */
async function getStatusCode(url: string, cookie = ""): Promise<number> {
  const response = await fetch(url, { headers: { cookie }, redirect: "manual" });
  await response.text();
  return response.status;
}

const getCookie = (response: Response) => response.headers.get("set-cookie")?.split(";")[0] ?? "";

/** Creates the namespace, and a kubeconfig file for a user who has only the read-only role. */
async function createNamespaceWithViewer(): Promise<void> {
  await cluster.create("redis: { replicas: 1 }\n");
  await cluster.kubectl("create", "rolebinding", "anna", "--role=cache-viewer", "--user=anna");
  const config = JSON.parse(
    await cluster.kubectl("config", "view", "--flatten", "--minify", "-o", "json"),
  ) as {
    users: [{ user: { as?: string } }];
  };
  config.users[0].user.as = "anna";
  writeFileSync(VIEWER_KUBECONFIG, JSON.stringify(config), { mode: 0o600 });
}

afterAll(() => cluster.destroy());

describe("a running cluster", () => {
  beforeAll(async () => {
    await createNamespaceWithViewer();
    const values = { replica: { replicas: 1 }, console: { enabled: true }, metrics: { enabled: true } };
    await cluster.deployChart("install", values);
    await cluster.waitUntilHealthy();
  });
  afterAll(() => cluster.reset());

  it("gives a viewer the same results as an administrator, and refuses the other commands", async () => {
    const expectSameResult = (...args: string[]) =>
      expect(runPlugin("viewer", ...args)).toEqual(runPlugin("administrator", ...args));
    expectSameResult("history", "--failovers");
    expectSameResult("history", "--since", "yesterday");
    const status = runPlugin("viewer", "status", "--json");
    expect(JSON.parse(status.out), status.err).toMatchObject({ schema: 1, cluster: "cache" });
    for (const args of [["switchover", "--yes"], ["logs"]])
      expect(runPlugin("viewer", ...args)).toMatchObject({
        code: 1,
        out: "",
        err: expect.stringContaining("needs the Kubernetes permission pods/exec"),
      });
  });

  it("gives a viewer a console without actions and key prefixes", async () => {
    const link = await startCommand(
      "viewer",
      process.execPath,
      getPluginArgs(["console", "--port", String(await reserveTestPorts(1))]),
    );
    const cookie = getCookie(await fetch(link));
    const getCode = (path: string) => getStatusCode(new URL(path, link).href, cookie);
    expect(await getCode("/api/status")).toBe(200);
    expect(await getCode("/api/memory")).toBe(401);
    expect(await getCode("/job/switchover")).toBe(302);
  });

  it("requires a login at the Service, and runs an action behind a proxy that terminates TLS", async () => {
    const url = await forwardPort("administrator", "service/cache-console", 80);
    await retryUntilResolved(async () => expect(await getStatusCode(`${url}/readiness`)).toBe(401), 30_000);
    const post = (path: string, form: Record<string, string>, cookie = "") =>
      fetch(url + path, {
        method: "POST",
        body: new URLSearchParams(form),
        headers: { cookie, origin: url.replace("http:", "https:") },
        redirect: "manual",
      });
    const password = atob(await cluster.getField("secret/cache-console", ".data.password"));
    const login = await post("/login", { name: "Anna", password });
    expect(login.headers.get("set-cookie")).toContain("; Secure");
    const cookie = getCookie(login);
    const form = await (await fetch(`${url}/job/backup`, { headers: { cookie } })).text();
    const token = /name="token" value="([^"]*)"/.exec(form)![1]!;
    const job = await post("/job/backup", { token, confirmed: "", sure: "cache" }, cookie);
    const streamPath = job.headers.get("location")!.replace("/jobs/", "/live/job/");
    expect(await (await fetch(url + streamPath, { headers: { cookie } })).text()).toContain("event: end");
    expect(await cluster.vedetteInPod("history")).toMatch(/backup.*for Anna/);
  });

  it("runs an exporter that can read only its own password", async () => {
    const url = await forwardPort("administrator", "pod/cache-redis-0", 9121);
    expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/^redis_up 1$/m);
    const script =
      "cat /proc/[0-9]*/environ; find -L /run /data /secrets /state /tmp -type f -exec cat {} +; true";
    const visible = await cluster.kubectl(
      "exec",
      "cache-redis-0",
      "-c",
      "exporter",
      "--",
      "sh",
      "-c",
      script,
    );
    const passwords = JSON.parse(await cluster.getField("secret/cache-users", ".data")) as Record<
      string,
      string
    >;
    expect(Object.keys(passwords).filter((user) => visible.includes(atob(passwords[user]!)))).toEqual([
      "exporter",
    ]);
  });

  it("shows the status from the role labeler while the supervisor's pod is Pending", async () => {
    const setNodeSelector = async (nodeSelector: object | null) => {
      const patch = JSON.stringify({ spec: { template: { spec: { nodeSelector } } } });
      await cluster.kubectl("patch", "statefulset/cache-supervisor", "--patch", patch);
      await cluster.kubectl("delete", "pod/cache-supervisor-0", "--ignore-not-found");
    };
    onTestFinished(() => setNodeSelector(null));
    await setNodeSelector({ missing: "label" });
    const reason = "cache-supervisor-0: cannot be scheduled";
    await expect.poll(() => runPlugin("viewer", "status").err, POLL).toContain(reason);
    const { out, err } = runPlugin("administrator", "status", "--json");
    expect(err).toContain(reason);
    expect(JSON.parse(out)).toMatchObject({ master: { node: expect.stringMatching(/^redis-/) } });
  });
});

describe("a cluster that cannot start", () => {
  it.each([
    [
      "a missing image",
      { vedette: { image: { tag: "missing", pullPolicy: "Never" } } },
      /cannot pull image .*:missing/,
    ],
    ["a missing Secret", { auth: { existingSecret: "absent" } }, /secret "absent" not found/],
    ["a quota", { initContainers: { resources: { limits: { cpu: "100" } } } }, /exceeded quota/],
    [
      "an invalid configuration",
      { config: { backup: { schedule: "nightly" } } },
      /backup\.schedule: must be a cron expression/,
    ],
  ])("says in `status` that the cause is %s", async (_, values, reason) => {
    onTestFinished(() => cluster.reset());
    await createNamespaceWithViewer();
    const small = { replica: { replicas: 0 }, sentinel: { replicas: 1 }, persistence: { enabled: false } };
    await cluster.deployChart("install", { ...small, ...values });
    await expect.poll(() => runPlugin("viewer", "status").err, POLL).toMatch(reason);
    // Unlike the plugin, the CLI has its own valid configuration file.
    const getError = async () => (await runVedetteAsync(cluster.dir, "status")).err;
    await expect.poll(getError, POLL).toMatch(reason);
    expect(await getError()).toMatch(/^vedette: the supervisor of cache is not running/);
  });
});

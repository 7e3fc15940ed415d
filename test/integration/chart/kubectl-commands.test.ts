import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { expect, it } from "vitest";
import { DAY_MS } from "../../../src/base/units.ts";
import { STATE_FORMAT_VERSION } from "../../../src/state/state-format.ts";
import { runVedetteWithEnv } from "../../support/cli.ts";
import { HELM_BINARY } from "../../support/kubernetes/kubernetes-cluster.ts";
import { toRemedy } from "../../../src/base/remedy.ts";

/**
 * Tests CLI commands that reach a Kubernetes cluster only through `kubectl`, using a fake one.
 * `make test-kubernetes` uses a real cluster.
 */

/**
 * Runs the CLI in a temporary directory, with a fake `kubectl` that records its arguments and then runs the
 * given shell script.
 */
const runWithFakeKubectl = (script: string, ...args: string[]) => runWithSettings("", script, ...args);

function runWithSettings(yaml: string, script: string, ...args: string[]) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-kubectl-"));
  writeFileSync(
    join(dir, "vedette.yaml"),
    `name: cache\nruntime: kubernetes\nkubernetes: { namespace: data, vedetteImage: 'vedette:1' }\nimages: { redis: 'redis:7.4.12' }\n${yaml}`,
  );
  writeFileSync(join(dir, "kubectl"), `#!/bin/sh\necho "$*" >>"${dir}/calls"\n${script}\n`);
  chmodSync(join(dir, "kubectl"), 0o755);
  const env = {
    PATH: [dir, process.env["PATH"], dirname(HELM_BINARY ?? "")].join(delimiter),
    TZ: "Asia/Kathmandu",
  };
  const result = runVedetteWithEnv(env, dir, ...args);
  return { ...result, calls: () => readFileSync(join(dir, "calls"), "utf8") };
}

it("runs a command in the supervisor's pod and passes through its stdout, stderr and exit code", () => {
  const result = runWithFakeKubectl(
    "echo '{}'; echo 'unhealthy' >&2; echo 'command terminated with exit code 1' >&2; exit 1",
    "--runtime",
    "kubernetes",
    "status",
    "--json",
  );
  expect(result).toMatchObject({ code: 1, out: "{}\n", err: "unhealthy\n" });
  expect(result.calls()).toMatch(/^--namespace data exec .*cache-supervisor-0 .* status --json\n$/);
});

it.each([
  ["switchover", "--at", `${new Date(Date.now() + 2 * DAY_MS).toISOString().slice(0, 10)}T02:00`],
  ["history", "--since", "2026-01-31T12:00"],
  ["restore", "--to-time", "2026-01-31T12:00"],
])("forwards `%s %s` with the user's UTC offset", (command, flag, time) => {
  const result = runWithFakeKubectl("exit 0", command, flag, time);
  expect(result.calls()).toContain(` ${flag} ${time}+05:45\n`);
});

it("sends a read-only user's `history --since` with the user's UTC offset", () => {
  const echoRequest = `net.createServer((socket) => socket.on("data", (line) => socket.end(JSON.stringify({ out: String(line), exit: 0 }) + os.EOL)))
    .listen(0, "127.0.0.1", function () { console.log("Forwarding from 127.0.0.1:" + this.address().port) })`;
  const forbidden = `Error from server (Forbidden): pods "cache-supervisor-0" is forbidden: User "ann" cannot create resource "pods/exec"`;
  const result = runWithFakeKubectl(
    `case "$*" in *port-forward*) exec node -e '${echoRequest}' ;; esac; echo '${forbidden}' >&2; exit 1`,
    "history",
    "--since",
    "2026-01-31T12:00",
  );
  expect(result).toMatchObject({ code: 0, out: expect.stringContaining('"since":"2026-01-31T12:00+05:45"') });
});

it("shows the console's own address instead of the pod's text, and stops forwarding when the console exits", () => {
  const result = runWithFakeKubectl(
    `case "$*" in *port-forward*) echo 'Forwarding from 127.0.0.1:6500'; touch forwarding; exec sleep 600 ;; esac
    echo file:///etc/passwd; until [ -e forwarding ]; do sleep 0.1; done; exit 1`,
    "console",
  );
  expect(result).toMatchObject({ code: 1, out: "http://127.0.0.1:6500\n" });
});

it.each([
  [
    `echo '{"canceled":{"state":"pending","at":"TIME"}}'`,
    "canceled the switchover that was scheduled for TIME",
  ],
  ["exit 1", "could not check for a scheduled switchover"],
])(
  "tries to cancel a scheduled switchover before `down` stops the pods, if the pod runs `%s`",
  (reply, message) => {
    const result = runWithFakeKubectl(
      `case "$*" in *--cancel*) ${reply} ;; *"get statefulset"*"-o name"*) echo statefulset.apps/cache-supervisor ;; esac`,
      "down",
    );
    expect(result).toMatchObject({ code: 0, err: expect.stringContaining(message) });
    expect(result.calls()).toMatch(/switchover --cancel[^]*scale --replicas=0/);
  },
);

it("suggests checking the kubectl context when the Kubernetes API is unreachable", () => {
  const result = runWithFakeKubectl(
    "echo 'The connection to the server localhost:8080 was refused' >&2; exit 1",
    "up",
  );
  expect(result.code).toBe(1);
  expect(result.err).toContain("kubectl config get-contexts");
});

/** Runs `vedette render --runtime kubernetes` for a configuration, without access to Kubernetes. */
function runRender(yaml: string) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-kubectl-"));
  writeFileSync(join(dir, "vedette.yaml"), `name: cache\n${yaml}\n`);
  const PATH = `${process.env["PATH"]}${delimiter}${dirname(HELM_BINARY ?? "")}`;
  return runVedetteWithEnv({ KUBECONFIG: "/nowhere", PATH }, dir, "render", "--runtime", "kubernetes");
}

it("renders the chart with kubernetes.values, and without passwords", () => {
  const { code, out } = runRender(
    "kubernetes: { vedetteImage: 'host:5000/vedette:1', values: { replica: { podLabels: { tier: data } } } }",
  );
  expect(code).toBe(0);
  expect(out).toMatch(/^kind: StatefulSet\nmetadata:\n {2}name: cache-redis$/m);
  expect(out).toContain("image: host:5000/vedette:1");
  expect(out).toContain("tier: data");
  expect(out).not.toMatch(/^ {2}name: \S+-users$|^ {2}namespace:|managed-by: Helm/m);
});

it.each([
  ["", /kubernetes.vedetteImage is not set[^]*docker build/],
  ["kubernetes: { vedetteImage: 'vedette:1', values: { podLabel: {} } }", /'podLabel' not allowed/],
  [
    "kubernetes: { vedetteImage: 'vedette:1', values: { networkPolicy: { allowExternalEgress: false }, metrics: { serviceMonitor: { interval: 1s } } } }",
    /cache: Invalid values; nothing was changed:\s+- networkPolicy.enabled: [^]*- metrics.serviceMonitor.interval: /,
  ],
  [
    "kubernetes: { values: { replica: { replicas: 1 } } }",
    /vedette.yaml:2.*values.replica.replicas[^]*redis.replicas/,
  ],
])("refuses to render with the configuration %j", (yaml, message) => {
  expect(runRender(yaml)).toMatchObject({ code: 2, out: "", err: expect.stringMatching(message) });
});

it("deletes nothing without confirmation or --yes", () => {
  const result = runWithFakeKubectl("exit 0", "clean");
  expect(result.code).not.toBe(0);
  expect(result.calls()).not.toContain("delete");
});

it("prints JSON for down and clean", () => {
  const runAsJson = (...args: string[]) => {
    const result = runWithFakeKubectl(
      'case "$*" in *delete*) echo statefulset.apps/cache-redis ;; esac',
      ...args,
      "--json",
    );
    return JSON.parse(result.out) as unknown;
  };
  expect(runAsJson("down", "--dry-run")).toMatchObject({ cluster: "cache", question: null });
  expect(runAsJson("clean", "--dry-run")).toMatchObject({ question: { answer: "name" } });
  expect(runAsJson("clean", "--yes")).toEqual({
    schema: 1,
    cluster: "cache",
    deleted: [{ kind: "statefulset", name: "cache-redis" }],
  });
});

/**
 * Returns a fake `kubectl` script that prints `first` on the first call and the second object on every later
 * call. It finds no ConfigMap.
 */
const createChangingReply = (first: object, later: object) =>
  `case $* in *configmap*) exit ;; esac; if [ "$(wc -l <calls)" -eq 1 ]; then echo '${JSON.stringify(first)}'; else echo '${JSON.stringify(later)}'; fi`;

it("replaces no pod if the impact differs from the plan that was shown", () => {
  const plan = { strategy: "rolling", order: ["redis-1"], switchoverFrom: null, costs: [], question: null };
  const result = runWithFakeKubectl(
    createChangingReply(plan, { ...plan, costs: ["clients cannot write"] }),
    "restart",
    "redis-1",
  );
  expect(result).toMatchObject({
    code: 1,
    err: expect.stringContaining("not in the confirmed plan: clients cannot write"),
  });
  expect(result.calls()).not.toContain("delete");
});

it("passes through the message and exit code when the supervisor's pod refuses a restart", () => {
  const refusal = "vedette: restarting cache: no\n  vedette up\n";
  const error = { code: "USAGE", message: "restarting cache: no", remedy: toRemedy("vedette up") };
  const result = runWithFakeKubectl(
    `echo '${JSON.stringify({ error })}'; printf '${refusal}command terminated with exit code 2\n' >&2; exit 2`,
    "restart",
    "--dry-run",
  );
  expect(result).toMatchObject({ code: 2, err: refusal });
});

const createRedisStatefulSet = (image: string, ready: number) => ({
  kind: "StatefulSet",
  metadata: { name: "cache-redis", generation: 1 },
  spec: { replicas: 4, template: { spec: { containers: [{ image }] } } },
  status: { observedGeneration: 1, replicas: 4, updatedReplicas: 4, readyReplicas: ready },
});

it.each([
  ["the image of the pods changed from redis:7.4.2 to redis:7.4.3", createRedisStatefulSet("redis:7.4.3", 4)],
  [
    "the cluster changed after the upgrade was planned: some pods are not ready",
    createRedisStatefulSet("redis:7.4.2", 3),
  ],
])("refuses an upgrade if the cluster changed after the plan was shown: %s", (reason, later) => {
  const result = runWithFakeKubectl(
    createChangingReply(createRedisStatefulSet("redis:7.4.2", 4), later),
    "upgrade",
    "--target",
    "8.0.1",
    "--yes",
  );
  expect(result).toMatchObject({ code: 1, err: expect.stringMatching(`${reason}.*nothing was changed`) });
  expect(result.calls().match(/^(?!.*(?:\bget\b| restart --dry-run )).+$/gm)).toBeNull();
});

it.each([["upgrade", "--target", "valkey/valkey:9.1", "--yes"], ["up"]])(
  "refuses an image that cannot load the running image's data in %s",
  (...args) => {
    const running = createRedisStatefulSet("redis:8.8.0", 4);
    const result = runWithFakeKubectl(createChangingReply(running, running), ...args);
    expect(result).toMatchObject({
      code: 1,
      err: expect.stringContaining("cannot load the data of Redis 8.8.0"),
    });
    expect(result.calls()).not.toMatch(/apply|annotate|switchover/);
  },
);

it("refuses `up` before any change if the cluster has a later state format", () => {
  const format = STATE_FORMAT_VERSION + 1;
  const result = runWithFakeKubectl(`case "$*" in *state-format*) printf ${format} ;; esac`, "up", "--yes");
  expect(result).toMatchObject({
    code: 1,
    err: expect.stringMatching(
      `this is a downgrade: the cluster has state format ${format}.*nothing was changed`,
    ),
  });
  expect(result.calls().match(/^(?!.*\bget\b).+$/gm)).toBeNull();
});

it.each([
  ["99.0.0", true],
  ["0.0.1", false],
])("after the chart %s, names a downgrade in `up`: %s", (version, isDowngrade) => {
  const script = `case "$*" in
    *chart-version*) printf ${version} ;;
    *"get statefulsets"*) echo '{ "items": [] }' ;;
    *apply*|*create*) echo 'the test ends here' >&2; exit 1 ;;
  esac`;
  const { err } = runWithFakeKubectl(script, "up", "--yes");
  expect(err).toContain("the test ends here");
  expect(err.includes(`warning: this downgrades the chart from ${version} to `)).toBe(isDowngrade);
});

it.each([
  ["crashes", "echo 'out of memory' >&2", /no node was started:\s+out of memory/, 1],
  [
    "cannot read the store",
    `echo 'warning: it is unknown' >&2; echo '{ "error": { "code": "REFUSED" } }'`,
    /warning: it is unknown[^]*the test ends here/,
    2,
  ],
])(
  "starts a stopped cluster's nodes only with an answer, if the takeover check %s",
  (_, check, text, rollouts) => {
    const set = {
      kind: "StatefulSet",
      metadata: { name: "cache-redis" },
      spec: { replicas: 0, template: { spec: { containers: [{ image: "redis:7.4.12" }] } } },
    };
    const script = `case "$*" in
    *promote*) touch checked; ${check}; echo 'command terminated with exit code 1' >&2; exit 1 ;;
    *"get statefulset cache-redis"*"-o json") echo '${JSON.stringify(set)}' ;;
    *"get statefulsets,deployments,pods"*) [ ! -e checked ] || { echo 'the test ends here' >&2; exit 1; }
      echo '${JSON.stringify({ items: [set] })}' ;;
    *"get statefulsets "*"-o json") echo '{ "items": [] }' ;;
    *apply*|*create*) cat >/dev/null ;;
  esac`;
    const { code, err, calls } = runWithSettings("backup: { pointInTime: true }\n", script, "up", "--yes");
    expect([code, err]).toEqual([1, expect.stringMatching(text)]);
    expect(calls().match(/get statefulsets,deployments,pods/g)).toHaveLength(rollouts);
  },
);

const ROLE_LABELER_POD = {
  kind: "Pod",
  metadata: { name: "cache-role-labeler-1" },
  status: {
    conditions: [{ type: "Ready", status: "True" }],
    containerStatuses: [{ name: "role-labeler", state: { running: {} } }],
  },
};

/** Returns a fake `kubectl` script that lists `pods`, and prints `stderr` for the supervisor's pod and `seen` for others. */
const createFailingSupervisor = (stderr: string, pods: object[]) => `case "$*" in
  *" get events "*) echo '{ "items": [] }' ;;
  *" get "*) echo '${JSON.stringify({ items: pods })}' ;;
  *supervisor*) echo '${stderr}' >&2; exit 1 ;;
  *) echo seen ;;
esac`;

it.each([
  [["status"], [ROLE_LABELER_POD], { code: 0, out: "seen\n" }],
  [["status"], [], { code: 1, out: "" }],
  [["status", "--watch"], [ROLE_LABELER_POD], { code: 1, out: "" }],
  [["switchover"], [ROLE_LABELER_POD], { code: 1, out: "" }],
])("says why the supervisor's pod is Pending in %j, case %#", (args, otherPods, expected) => {
  const supervisor = {
    kind: "Pod",
    metadata: { name: "cache-supervisor-0" },
    status: { phase: "Pending", conditions: [{ type: "PodScheduled", status: "False", message: "no CPU" }] },
  };
  const stderr = "Error from server (BadRequest): pod cache-supervisor-0 does not have a host assigned";
  const result = runWithFakeKubectl(createFailingSupervisor(stderr, [supervisor, ...otherPods]), ...args);
  expect(result).toMatchObject(expected);
  expect(result.err).toContain("cache-supervisor-0: cannot be scheduled: no CPU");
  expect(result.err).not.toContain("Error from server");
});

it.each([
  ["status", { code: 0, out: "seen\n" }],
  ["switchover", { code: 1, out: "", err: expect.stringContaining("the command was killed") }],
])("handles a supervisor that exits during %s", (command, expected) => {
  const script = createFailingSupervisor("command terminated with exit code 137", [ROLE_LABELER_POD]);
  expect(runWithFakeKubectl(script.replace("exit 1 ", "exit 137 "), command)).toMatchObject(expected);
});

it.each([
  ["1.29", "Error from server: error dialing backend: dial tcp 10.0.0.1:10250: i/o timeout"],
  [
    "1.34",
    "error: Internal error occurred: error sending request: dial tcp 10.0.0.1:10250: no route to host",
  ],
])(
  "observes from another Kubernetes node when Kubernetes %s cannot reach the supervisor's node",
  (_, stderr) => {
    const result = runWithFakeKubectl(createFailingSupervisor(stderr, [ROLE_LABELER_POD]), "status");
    expect(result).toMatchObject({
      code: 0,
      out: "seen\n",
      err: expect.stringContaining("running the command in the role labeler's pod instead"),
    });
  },
);

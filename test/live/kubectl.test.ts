import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { expect, it } from "vitest";
import { vedetteWith } from "../kit/cli.ts";

/** Commands for a cluster on Kubernetes, typed where nothing but kubectl reaches it; `make test-kubernetes` has a real one. */

/** In a directory of its own, with a kubectl that writes down what it was called with and then does this. */
function typed(kubectl: string, ...args: string[]) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-kubectl-"));
  writeFileSync(
    join(dir, "vedette.yaml"),
    "name: cache\nruntime: kubernetes\nkubernetes: { namespace: data }\n",
  );
  writeFileSync(join(dir, "kubectl"), `#!/bin/sh\necho "$*" >>"${dir}/calls"\n${kubectl}\n`);
  chmodSync(join(dir, "kubectl"), 0o755);
  const result = vedetteWith({ PATH: `${dir}${delimiter}${process.env["PATH"]}` }, dir, ...args);
  return { ...result, calls: () => readFileSync(join(dir, "calls"), "utf8") };
}

it("has a command carried out beside the steward, with its words, its complaints and its exit code", () => {
  const said = typed(
    "echo '{}'; echo 'not well' >&2; echo 'command terminated with exit code 1' >&2; exit 1",
    "--runtime",
    "kubernetes",
    "status",
    "--json",
  );
  expect(said).toMatchObject({ code: 1, out: "{}\n", err: "not well\n" });
  expect(said.calls()).toMatch(/^--namespace data exec .*cache-steward-0 .* status --json\n$/);
});

it("says which Kubernetes it is about when that does not answer", () => {
  const said = typed("echo 'The connection to the server localhost:8080 was refused' >&2; exit 1", "up");
  expect(said.code).toBe(1);
  expect(said.err).toContain("kubectl config get-contexts");
});

it("renders manifests of any topology with --runtime kubernetes, and asks nobody", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-kubectl-"));
  writeFileSync(join(dir, "vedette.yaml"), "name: cache\n");
  const { code, out } = vedetteWith({ KUBECONFIG: "/nowhere" }, dir, "render", "--runtime", "kubernetes");
  expect(code).toBe(0);
  expect(out).toMatch(/^kind: StatefulSet\nmetadata:\n {2}name: cache-redis$/m);
});

it("deletes nothing without a person or --yes", () => {
  const said = typed("exit 0", "clean");
  expect(said.code).not.toBe(0);
  expect(said.calls).toThrow("ENOENT"); // kubectl was never called
});

it("answers programs in JSON where it ends or deletes the cluster, too", () => {
  const asked = (...args: string[]) => {
    const said = typed('case "$*" in *delete*) echo statefulset.apps/cache-redis ;; esac', ...args, "--json");
    return JSON.parse(said.out) as unknown;
  };
  expect(asked("down", "--dry-run")).toMatchObject({ cluster: "cache", question: null });
  expect(asked("clean", "--dry-run")).toMatchObject({ question: { answer: "name" } });
  expect(asked("clean", "--yes")).toEqual({
    schema: 1,
    cluster: "cache",
    deleted: [{ kind: "statefulset", name: "cache-redis" }],
  });
});

/** Says one thing when it is first called, and another from then on. */
const changing = (first: object, then: object) =>
  `if [ "$(wc -l <calls)" -eq 1 ]; then echo '${JSON.stringify(first)}'; else echo '${JSON.stringify(then)}'; fi`;

it("replaces no pod at a cost that was not shown", () => {
  const plan = { way: "one-by-one", order: ["redis-1"], handsOver: null, costs: [], question: null };
  const said = typed(changing(plan, { ...plan, costs: ["nobody can write"] }), "restart", "redis-1");
  expect(said).toMatchObject({ code: 1, err: expect.stringContaining("not shown: nobody can write") });
  expect(said.calls()).not.toContain("delete");
});

it("passes on why the steward's pod refuses a restart, in its words and with its exit code", () => {
  const refusal = "vedette: restarting cache: no\n  vedette up\n";
  const said = typed(
    `printf '${refusal}command terminated with exit code 2\n' >&2; exit 2`,
    "restart",
    "--dry-run",
  );
  expect(said).toMatchObject({ code: 2, err: refusal });
});

const dataNodes = (image: string, ready: number) => ({
  kind: "StatefulSet",
  metadata: { name: "cache-redis", generation: 1 },
  spec: { replicas: 4, template: { spec: { containers: [{ image }] } } },
  status: { observedGeneration: 1, replicas: 4, updatedReplicas: 4, readyReplicas: ready },
});

it.each([
  ["its pods have redis:7.4.3 by now", dataNodes("redis:7.4.3", 4)],
  ["by now not all pods are ready", dataNodes("redis:7.4.2", 3)],
])("begins no upgrade that is not the one that was shown: %s", (why, then) => {
  const said = typed(changing(dataNodes("redis:7.4.2", 4), then), "upgrade", "--to", "8.0.1", "--yes");
  expect(said).toMatchObject({ code: 1, err: expect.stringMatching(`${why}.*nothing was touched`) });
  expect(said.calls().trim().split("\n")).toHaveLength(2);
});

it.each([["upgrade", "--to", "valkey/valkey:9.1", "--yes"], ["up"]])(
  "%s refuses an image that cannot load the running image's data",
  (...args) => {
    const running = dataNodes("redis:8.8.0", 4);
    const result = typed(changing(running, running), ...args);
    expect(result).toMatchObject({
      code: 1,
      err: expect.stringContaining("cannot load the data of Redis 8.8.0"),
    });
    expect(result.calls()).not.toMatch(/apply|annotate|switchover/);
  },
);

it.each([
  ["1.20", "Error from server: error dialing backend: dial tcp 10.0.0.1:10250: i/o timeout"],
  [
    "1.34",
    "error: Internal error occurred: error sending request: dial tcp 10.0.0.1:10250: no route to host",
  ],
])("looks from another machine when Kubernetes %s does not reach the steward's", (_, complaint) => {
  const said = typed(`case "$*" in *steward*) echo '${complaint}' >&2; exit 1 ;; esac; echo seen`, "status");
  expect(said).toMatchObject({ code: 0, out: "seen\n", err: expect.stringContaining("from another one") });
});

import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { encryptPart } from "../../../src/data/catalog/credentials-format.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteWithEnv } from "../../support/cli.ts";
import { HELM_BINARY } from "../../support/kubernetes/kubernetes-cluster.ts";

const COMMON_YAML = "runtime: kubernetes\nkubernetes: { namespace: data, vedetteImage: 'vedette:1' }\n";
const END = "the test ends here";
const READY_SUPERVISOR = {
  kind: "StatefulSet",
  metadata: { name: "cache-supervisor", generation: 1 },
  spec: { replicas: 1 },
  status: { observedGeneration: 1, replicas: 1, updatedReplicas: 1, readyReplicas: 1 },
};

/**
 * A fake `kubectl` whose namespace has the stopped cluster `cache`, with the ID `1a2b3c4d-1` and point-in-time recovery. It
 * fails at a deletion, and once the objects are applied.
 */
const KUBECTL = `#!/bin/sh
cd "\${0%/*}"
echo "$*" >>calls
case "$*" in
  *" label configmap cache-topology "*) for last; do :; done; echo "$last" >label ;;
  *"get configmap cache-topology"*.data.*) printf "name: cache\\n${COMMON_YAML}backup: { pointInTime: true }\\n" ;;
  *"get configmap cache-topology"*defaults*) printf 99 ;;
  *"get configmap cache-state"*) printf '%s' '{ "data": { "cluster.json": "{ \\"id\\": \\"1a2b3c4d-1\\" }" } }' ;;
  *"get configmaps -l $(cat label 2>/dev/null || echo none) "*) echo cache ;;
  *"get statefulsets,deployments,pods"*=cache*) echo '{ "items": [${JSON.stringify(READY_SUPERVISOR)}] }' ;;
  *"get statefulsets "*) echo '{ "items": [] }' ;;
  *" exec "*|*deployments,pods*|*delete*) echo '${END}' >&2; exit 1 ;;
esac
`;

function setUp() {
  const dir = mkdtempSync(join(tmpdir(), "vedette-kubectl-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "kubectl"), KUBECTL, { mode: 0o755 });
  const env = { PATH: [dir, process.env["PATH"], dirname(HELM_BINARY ?? "")].join(delimiter) };
  return {
    dir,
    configure: (yaml: string, file = "vedette.yaml") => writeFileSync(join(dir, file), COMMON_YAML + yaml),
    run: (...args: string[]) => runVedetteWithEnv(env, dir, ...args, "--yes").err,
    listChanges: () => readFileSync(join(dir, "calls"), "utf8").match(/^(?!.*\bget\b).+$/gm),
  };
}

it("refuses the steps of a rehearsal whose file still has production's namespace", async () => {
  const { dir, configure, run, listChanges } = setUp();
  const identity = await generateIdentity();
  const passwords = { users: { password: "hunter2" }, additionalUsers: [], previous: null };
  const saved = {
    schema: 1,
    id: "credentials-1a2b3c4d-1",
    cluster: "cache",
    origin: { id: "1a2b3c4d-1", host: "cache-supervisor-0", directory: "/state" },
    time: "2026-01-31T12:00:00.000Z",
    passwords: await encryptPart(passwords, [await identityToRecipient(identity)]),
    ca: null,
  };
  mkdirSync(join(dir, "store"));
  writeFileSync(join(dir, "store", `${saved.id}.json`), JSON.stringify(saved));
  writeFileSync(join(dir, "identity"), identity, { mode: 0o600 });
  configure("name: cache\n");
  expect(run("up", "--credentials-from", "cache", "--identity", "identity", "--store", "store")).toMatch(
    /selects that cluster itself[^]*kubernetes.namespace/,
  );
  expect(run("clean")).toContain("vedette.yaml lacks: point-in-time recovery");
  expect(listChanges()).toBeNull();

  configure("name: cache\nbackup: { pointInTime: true }\n");
  expect(run("clean")).toContain(END);
});

it("refuses another name in a deployed file, and accepts a second file for the same namespace", () => {
  const { dir, configure, run, listChanges } = setUp();
  configure("name: cache\nbackup: { pointInTime: true }\n");
  expect(run("up")).toContain(END);
  expect(existsSync(join(dir, "label"))).toBe(true);

  rmSync(join(dir, "calls"));
  configure("name: sessions\n");
  expect(run("up")).toMatch(/has run under the name cache.*nothing was changed[^]*name: cache/);
  expect(listChanges()).toBeNull();

  configure("name: sessions\n", "sessions.yaml");
  expect(run("-f", "sessions.yaml", "up")).toContain(END);
});

import { expect, it } from "vitest";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { Context } from "../../../engine/context.ts";
import { collectClusterHostFiles } from "./collect-cluster-hosts.ts";
import type { SecretsToRedact } from "./known-secrets.ts";

it("omits a host's files whose names would leave its directory in the archive", async () => {
  const names = ["state/cluster.json", "../../../.bashrc", "/etc/passwd", "a\\..\\b", "a\nb"];
  const files = names.map((name) => ({ name, description: "", content: "" }));
  const host = {
    getFacts: async () => ({}),
    collectSupportFiles: async () => ({ files, missing: [], secrets: [], unreadableSecrets: [] }),
  };
  const ctx = { topology: { hosts: [{ name: "a" }] }, runtime: { diagnostics: { inspectHost: () => host } } };
  const secrets = { add: () => {} } as unknown as SecretsToRedact;
  const result = await collectClusterHostFiles(ctx as unknown as Context, {} as Snapshot, secrets);
  expect(result.files.map(({ name }) => name)).toEqual(["hosts/a/facts.json", "hosts/a/state/cluster.json"]);
  expect(result.missing).toHaveLength(4);
});

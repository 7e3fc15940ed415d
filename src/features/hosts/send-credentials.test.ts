import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { getRecordFile } from "../../runtimes/control-plane/file-store.ts";
import { CLUSTER_ID_RECORD } from "../../runtimes/hosts/hosts-runtime.ts";
import { replaceJson } from "../../state/state-files.ts";
import { hasClusterId, stripCredentialsOptions } from "./send-credentials.ts";

/** This machine stands in for a host. */
const host = {
  run: async (_activity: string, [program, ...args]: readonly string[]) =>
    execFileSync(program!, args, { encoding: "utf8", stdio: "pipe" }),
};

it("keeps the workstation's store and identity out of the host's command line", () => {
  const argv = ["up", "--credentials-from", "shop", "--identity=key", "--yes", "--store", "dir", "--json"];
  expect(stripCredentialsOptions(argv)).toEqual(["up", "--yes", "--json"]);
});

it("recognizes a host by the cluster ID in its state directory, and no new host", async () => {
  using stateDir = mkdtempDisposableSync(join(tmpdir(), "vedette-cluster-id-"));
  expect(await hasClusterId(host, stateDir.path, "production")).toBe(false);

  replaceJson(getRecordFile(stateDir.path, CLUSTER_ID_RECORD.name), { id: "production" });
  expect(await hasClusterId(host, stateDir.path, "production")).toBe(true);
  expect(await hasClusterId(host, stateDir.path, "another")).toBe(false);
});

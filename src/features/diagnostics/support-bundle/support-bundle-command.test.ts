import { expect, it } from "vitest";
import { createBundleManifestEntry, createBundleManifest, createBundleReadme } from "./bundle-manifest.ts";
import { formatBundleName } from "./bundle-file.ts";
import { renderSupportBundleResult } from "./support-bundle-command.ts";
import { NO_COLORS } from "../../../terminal/colors.ts";

const NOW = Date.UTC(2026, 10, 23, 9, 2, 5);
const BUNDLE_INFO = {
  cluster: "mymaster",
  createdAt: new Date(NOW).toISOString(),
  since: null,
  vedette: "0.1.0",
};
const NO_DOCKER = "checking the Docker version: cannot connect to the Docker engine at /var/run/docker.sock";

const log = {
  name: "logs/redis-master.log",
  description: "log of redis-master",
  content: "",
  omitted: "truncated to the last 1 MiB",
};
const bundle = {
  path: `/home/ann/it's here/${formatBundleName("mymaster", NOW)}.tar.gz`,
  bytes: 39_804,
  manifest: createBundleManifest(
    BUNDLE_INFO,
    [
      createBundleManifestEntry(createBundleReadme(BUNDLE_INFO), 1939, { byValue: 0, byPattern: 0 }),
      createBundleManifestEntry(log, 1_048_576, { byValue: 2, byPattern: 1 }),
    ],
    [
      { path: "nodes/redis-slave-2", reason: "connecting to 127.0.0.1:6381: connection refused" },
      { path: "logs/redis-slave-2.log", reason: NO_DOCKER },
      { path: "logs/redis-slave-3.log", reason: NO_DOCKER },
    ],
    {
      searched: [{ kind: "passwords in use", count: 6 }],
      shortSecrets: 0,
      unreadable: [{ path: "/srv/app/slack", reason: "EACCES: permission denied" }],
    },
  ),
};

it("shows the path, the missing parts grouped by reason, and what to review before sending", async () => {
  await expect(renderSupportBundleResult(bundle, NO_COLORS)).toMatchFileSnapshot(
    "../../../../test/golden/support-bundle.txt",
  );
});

it("includes a README that guides the recipient", async () => {
  await expect(createBundleReadme(BUNDLE_INFO).content).toMatchFileSnapshot(
    "../../../../test/golden/support-readme.txt",
  );
});

it("generates a name that is valid on any file system", () => {
  expect(formatBundleName("my/cluster of mine", NOW)).toBe(
    "vedette-support-my_cluster_of_mine-20261123T090205Z",
  );
});

import { expect, it } from "vitest";
import { stringify } from "yaml";
import { listTopologyProblems, parseTestTopology } from "../../test/support/fixtures/topology-text.ts";

const PATH_KEYS = [
  "stateDir",
  "binaries",
  "sshConfig",
  "backup.dir",
  "backup.identityFile",
  "logs.dir",
  "redis.dataDir",
  "redis.nodes.redis-master.dataDir",
  "redis.config.include",
  "redis.config.aclfile",
  "redis.config.loadmodule",
  "sentinel.config.notification-script",
  "security.passwordFile",
  "security.certificates.key",
  "security.users.jobs.passwordFile",
  "monitoring.grafana.passwordFile",
  "monitoring.alertmanager.webhookFile",
  "monitoring.alertmanager.slack.urlFile",
];

function listProblems(key: string, value: string, prefix = ""): string[] {
  const config = key.split(".").reduceRight<unknown>((inner, name) => ({ [name]: inner }), value);
  // Two of the sections have another required key.
  const text = stringify(config)
    .replace("jobs:\n", "$&      rules: +get\n")
    .replace("slack:\n", "$&      channel: '#ops'\n");
  return listTopologyProblems(prefix + text).filter((line) => line.includes(` ${key}: `));
}

it.each(PATH_KEYS)("refuses a URL, a home directory and a variable in %s", (key) => {
  for (const [value, cause] of [
    ["s3://bucket/redis", "is a URL"],
    ["https://example.com/secret", "is a URL"],
    ["~/x", "such as /home/USER/x"],
    ["$HOME/x", "such as /home/USER/x"],
    ["~anna/x", "does not expand"],
    ["/srv/${STAGE}/x", "does not expand"],
    ["./data-$STAGE", "does not expand"],
    ["%APPDATA%\\x", "does not expand"],
    ["C:\\redis", "Windows"],
  ] as const) {
    expect(listProblems(key, value), value).toEqual([expect.stringContaining(cause)]);
    expect(listProblems(key, value).join()).not.toContain("secret");
  }
});

it("names backup.s3.url for a bucket, and refuses a variable there", () => {
  expect(listProblems("backup.dir", "s3://bucket/redis")[0]).toContain("backup.s3.url");
  expect(listProblems("backup.s3.url", "s3://bucket/${STAGE}")[0]).toContain("does not expand");
});

it("explains that YAML reads a bare ~ as no value", () => {
  expect(listTopologyProblems("backup:\n  dir: ~\n")).toEqual([expect.stringContaining("absolute path")]);
});

it("reports one problem for a path on the hosts", () => {
  expect(listProblems("backup.dir", "~/x", "hosts: [a, b, c]\n")).toEqual([
    expect.stringContaining("starts with ~"),
  ]);
});

it.each(["stateDir", "backup.dir", "redis.dataDir"])(
  "says that %s may already have data under the literal name",
  (key) => {
    expect(listProblems(key, "~/x")[0]).toContain("first move its contents");
  },
);

it.each(["./~/x", "backups~", "a:b", "/mnt/c$/x", "100%"])("accepts the ordinary path %s", (path) => {
  expect(parseTestTopology(stringify({ backup: { dir: path } })).topology.backup.dir).toContain(
    path.replace("./", ""),
  );
});

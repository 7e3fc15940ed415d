import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { generateIdentity, identityToRecipient } from "../../../test/support/recovery/age-keys.ts";
import { createSilentIo } from "../../../test/support/cli.ts";
import { listTopologyProblems } from "../../../test/support/fixtures/topology-text.ts";
import { UsageError } from "../../base/errors.ts";
import { loadTopology } from "../../config/load-topology.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { runInitCommand } from "./init-command.ts";

const SECRET = "https://alerts.example.com/s3cret";
const COMMON = {
  production: true,
  name: "shop",
  size: "small",
  runbooks: "https://wiki.example.com/redis",
  store: "none",
  recipient: "none",
};
const PRIVATE_KEY = await generateIdentity();
const PUBLIC_KEY = await identityToRecipient(PRIVATE_KEY);
const KUBERNETES = { ...COMMON, image: "registry.example/vedette:0.1.0" };

let dir = "";
const getFile = () => join(dir, "vedette.yaml");
const getHostsOptions = () => ({ ...COMMON, hosts: "admin@a,b, c", webhookFile: join(dir, "hook") });

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-init-"));
  writeFileSync(join(dir, "hook"), `${SECRET}\n`);
});
afterEach(() => rmSync(dir, { recursive: true }));

/** Runs `init` without a terminal, and returns its stdout. */
async function init(options: CliOptions): Promise<string> {
  let output = "";
  const io = { ...createSilentIo(), interactive: false, out: (text: string) => void (output += text) };
  await runInitCommand({ io, args: [], options: { out: getFile(), ...options }, passthroughArgs: [] });
  return output;
}

/** Asserts that `init` refuses the options and writes nothing, and returns its message. */
async function getRefusal(options: CliOptions): Promise<string> {
  const error = await init(options).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(UsageError);
  expect(existsSync(getFile())).toBe(false);
  return (error as UsageError).message;
}

const listFlags = (message: string) => message.match(/(?<=^ {2})--[\w-]+/gm);

it.each([
  ["hosts", getHostsOptions],
  ["kubernetes", () => KUBERNETES],
])(
  "writes the checklist's settings for %s, without a secret and with valid examples",
  async (runtime, getOptions) => {
    const output = await init(getOptions());
    const { topology, advice } = loadTopology(null, dir);
    expect(advice).toEqual([]);
    expect(topology).toMatchObject({
      runtime,
      name: "shop",
      production: true,
      durability: "fenced",
      security: { auth: "acl", tls: expect.any(Object) },
      backup: { schedule: "0 2 * * *", drill: "0 4 * * 0" },
      monitoring: { runbooks: COMMON.runbooks },
    });
    expect(topology.security.tls).not.toBeNull();
    expect(topology.redis.nodes).toHaveLength(3);
    const text = readFileSync(getFile(), "utf8");
    expect(text + output).not.toContain("s3cret");
    expect(listTopologyProblems(text.replaceAll(/^( *)# ([a-z]\w*: .*)$/gm, "$1$2"))).toEqual([]);
  },
);

it("writes the store, the public key and the heartbeat's file, and tests the restore with the private key", async () => {
  const options = { store: "s3://backups/shop", recipient: PUBLIC_KEY, heartbeatFile: join(dir, "hook") };
  const output = await init({ ...getHostsOptions(), ...options });
  expect(loadTopology(null, dir).topology).toMatchObject({
    backup: { s3: { bucket: "backups", prefix: "shop" }, recipients: [PUBLIC_KEY] },
    monitoring: { alertmanager: { heartbeatFile: join(dir, "hook") } },
  });
  expect(output).toContain("test-restore --identity FILE");
  const text = readFileSync(getFile(), "utf8");
  expect(text + output).not.toContain("s3cret");
  expect(listTopologyProblems(text.replaceAll(/^( *)# ([a-z]\w*: .*)$/gm, "$1$2"))).toEqual([]);
});

it.each(["store", "recipient"])("refuses to omit --%s, and offers none", async (option) => {
  const message = await getRefusal({ ...getHostsOptions(), [option]: undefined });
  expect(listFlags(message)).toEqual([`--${option}`]);
  expect(message).toContain("or none");
});

it("names the risk of no store, no key and an omitted heartbeat", async () => {
  expect(await init(getHostsOptions())).toMatch(/backup\.s3.*backup\.recipients.*heartbeatFile/s);
});

it.each([
  [{ store: "/mnt/backups" }, "--store"],
  [{ store: "" }, "--store"],
  [{ recipient: PUBLIC_KEY.slice(0, -1) }, "--recipient"],
  [{ recipient: PRIVATE_KEY }, "--recipient"],
  [{ recipient: `# public key: ${PUBLIC_KEY}\n${PRIVATE_KEY}` }, "--recipient"],
  [{ store: `s3://backups/${PRIVATE_KEY}` }, "--store"],
  [{ heartbeatFile: "missing" }, "--heartbeat-file"],
])("refuses the invalid value %# without repeating a private key", async (options, flag) => {
  const message = await getRefusal({ ...getHostsOptions(), ...options });
  expect(listFlags(message)).toEqual([flag]);
  expect(message.split("\n")).toHaveLength(2);
  expect(message).not.toContain(PRIVATE_KEY.slice(-20));
});

it("refers to the webhook's file from the directory of the new file", async () => {
  mkdirSync(join(dir, "shop"));
  const out = join(dir, "shop/vedette.yaml");
  await init({ ...getHostsOptions(), out, webhookFile: relative(process.cwd(), join(dir, "hook")) });
  expect(loadTopology(out, dir).topology.monitoring?.alertmanager?.webhookFile).toBe(join(dir, "hook"));
});

it("keeps a value that YAML would read as a number or a comment", async () => {
  const webhookFile = join(dir, "hook #1");
  writeFileSync(webhookFile, SECRET);
  await init({ ...getHostsOptions(), name: "007", webhookFile });
  expect(loadTopology(null, dir).topology).toMatchObject({
    name: "007",
    monitoring: { alertmanager: { webhookFile } },
  });
});

it("prints the next commands with the file's flag with --json", async () => {
  const { next, ...others } = JSON.parse(await init({ ...getHostsOptions(), json: true }));
  expect(others).toEqual({ schema: 1, file: getFile() });
  expect(next.map(({ action }: { action: string }) => action)).toEqual(
    ["up", "backup", "drill kill", "test-restore", "alerts --test", "doctor --production"].map(
      (command) => `vedette ${command} -f ${getFile()}`,
    ),
  );
});

it.each([
  [{}, ["--name", "--hosts", "--image", "--size", "--webhook-file", "--runbooks"]],
  [{ runtime: "hosts", name: "shop" }, ["--hosts", "--size", "--webhook-file", "--runbooks"]],
  [{ image: KUBERNETES.image }, ["--name", "--size", "--runbooks"]],
])("lists the missing flags without a terminal, given %j", async (options, flags) => {
  expect(listFlags(await getRefusal({ production: true, ...options }))).toEqual([
    ...flags,
    "--store",
    "--recipient",
  ]);
});

it("reports all invalid, conflicting and missing flags at once", async () => {
  const conflicts = { runtime: "docker", force: true, security: "off", profile: "cache", image: "a:1" };
  const invalid = {
    name: "a b\nproduction: false",
    hosts: "a,b",
    webhookFile: join(dir, "none"),
    runbooks: "http://localhost/r",
  };
  expect(listFlags(await getRefusal({ production: true, ...conflicts, ...invalid }))).toEqual(
    "--runtime --force --security --profile --image --name --hosts --webhook-file --runbooks --size --store --recipient".split(
      " ",
    ),
  );
});

it.each([
  [{ webhookFile: SECRET }, "--webhook-file"],
  [{ heartbeatFile: SECRET }, "--heartbeat-file"],
  [{ store: "s3://ann:s3cret@backups" }, "--store"],
  [{ runbooks: "https://ann:s3cret@wiki.example.com" }, "--runbooks"],
  [{ runbooks: "https://wiki.example.com?token=s3cret" }, "--runbooks"],
])("refuses the secret in %j without repeating it", async (options, flag) => {
  const message = await getRefusal({ ...getHostsOptions(), ...options });
  expect(listFlags(message)).toEqual([flag]);
  expect(message).not.toContain("s3cret");
});

it.each([
  ["a.example.com,b.example.com,10.0.0.3", ["a", "b", "10-0-0-3"]],
  ["redis.eu.example.com,ann@redis.us.example.com,db3", ["redis-eu", "redis-us", "db3"]],
  ["ssh://gw:2201,ssh://gw:2202,ssh://10.0.0.3:2203", ["gw-2201", "gw-2202", "10-0-0-3-2203"]],
])("gives the hosts %s distinct names", async (hosts, names) => {
  await init({ ...getHostsOptions(), hosts });
  expect(loadTopology(null, dir).topology.hosts.map(({ name }) => name)).toEqual(names);
});

it("refuses a host that is listed twice", async () => {
  const hosts = "a.example.com,b.example.com,ann@a.example.com";
  expect(await getRefusal({ ...getHostsOptions(), hosts })).toContain("--hosts: entry 3 has the same name");
});

it("refuses a flag of --production without that flag", async () => {
  expect(await getRefusal({ hosts: "a,b,c" })).toContain("--hosts: allowed only with --production");
});

it("keeps an existing file with --production, even with --force", async () => {
  writeFileSync(getFile(), "name: old");
  await expect(init({ ...KUBERNETES, force: true })).rejects.toThrow("already exists");
  expect(readFileSync(getFile(), "utf8")).toBe("name: old");
});

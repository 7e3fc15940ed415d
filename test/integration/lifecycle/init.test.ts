import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { generateIdentity } from "../../support/recovery/age-keys.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { openTerminal } from "../../support/attacks/terminal-session.ts";
import { loadTopology } from "../../../src/config/load-topology.ts";

const [ENTER, DOWN, CTRL_C] = ["\r", "\u001B[B", "\u0003"];

function createDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-init-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

const readProfile = (dir: string) =>
  existsSync(join(dir, "vedette.yaml"))
    ? (parse(readFileSync(join(dir, "vedette.yaml"), "utf8")).profile ?? "the default profile")
    : "no file";

it.each([
  { args: "--security off", keys: ENTER, expected: "the default profile" },
  { args: "--security off", keys: DOWN + ENTER, expected: "cache" },
  { args: "--runtime hosts", keys: DOWN + ENTER, expected: "cache" },
  { args: "--security off", keys: CTRL_C, expected: "no file" },
])("init $args asks for cache or store, and writes $expected", async ({ args, keys, expected }) => {
  const dir = createDir();
  const terminal = openTerminal(`${resolve("vedette")} init ${args}`, dir);
  await terminal.typeAfter("a store or a cache?", keys);
  await terminal.readAll();
  expect(readProfile(dir)).toBe(expected);
});

it.each([
  [[], { auth: "acl", tls: null }],
  [["--security", "off"], { auth: "off" }],
])("init %j writes a file with the security %j", async (args, security) => {
  const dir = createDir();
  await runVedetteInProcess(dir, "init", ...args);
  expect(loadTopology(null, dir).topology.security).toMatchObject(security);
});

it("init takes the answer from --profile, and refuses another value", async () => {
  const dir = createDir();
  const refused = await runVedetteInProcess(dir, "init", "--profile", "queue");
  expect(refused).toMatchObject({ code: 2, err: expect.stringContaining("cache or store") });
  await runVedetteInProcess(dir, "init", "--profile", "store");
  expect(readProfile(dir)).toBe("store");
});

it("init --production asks only for the missing values, and again after an invalid one", async () => {
  const dir = createDir();
  writeFileSync(join(dir, "hook"), "https://alerts.example.com/token");
  const terminal = openTerminal(`${resolve("vedette")} init --production --name shop --size small`, dir);
  await terminal.typeAfter("Where will the cluster run?", ENTER);
  await terminal.typeAfter("SSH destinations", `a, b${ENTER}`);
  await terminal.typeAfter("at least 3 hosts", "");
  await terminal.typeAfter("SSH destinations", `a, b, c${ENTER}`);
  await terminal.typeAfter("post alerts", `hook${ENTER}`);
  await terminal.typeAfter("URL of runbooks/", `https://wiki.example.com/redis${ENTER}`);
  await terminal.typeAfter("An S3 bucket", `s3://backups/shop${ENTER}`);
  const privateKey = await generateIdentity();
  await terminal.typeAfter("The public key", `${privateKey}${ENTER}`);
  await terminal.typeAfter("is a secret key", "");
  await terminal.typeAfter("The public key", ENTER);
  await terminal.typeAfter("Enter a value", `none${ENTER}`);
  await terminal.typeAfter("heartbeat URL", ENTER);
  const output = await terminal.readAll();
  expect(output).toContain("doctor --production");
  expect(output).not.toContain("AGE-SECRET-KEY-1");
  expect(parse(readFileSync(join(dir, "vedette.yaml"), "utf8"))).toMatchObject({
    name: "shop",
    hosts: ["a", "b", "c"],
    backup: { s3: { url: "s3://backups/shop" } },
  });
});

it("init --production writes nothing if the user cancels a prompt", async () => {
  const dir = createDir();
  const terminal = openTerminal(`${resolve("vedette")} init --production --runtime kubernetes`, dir);
  await terminal.typeAfter("cluster's name", CTRL_C);
  expect(await terminal.readAll()).toContain("nothing was written");
  expect(readProfile(dir)).toBe("no file");
});

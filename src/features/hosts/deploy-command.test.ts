import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { createHostFacts, createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { createLocalHostReader } from "../../../test/support/hosts/hosts-reader.ts";
import { expectVedetteError, stubAwsCredentials } from "../../../test/support/recovery/s3-fixtures.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { confirmS3Credentials, createS3CredentialsQuestion, listHostWarnings } from "./deploy-command.ts";
import type { Preflight } from "./preflight.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

const S3_WARNING = "replaces the S3 credentials on hosts a, b, c";

/** A bucket that the key `writer` can write to, and that `reader` can only list. */
const bucket = createServer((request, response) => {
  const key = /Credential=(\w+)/.exec(request.headers.authorization ?? "")?.[1];
  const isAllowed = key === "writer" || (key === "reader" && request.method === "GET");
  const code = key === "reader" ? "AccessDenied" : "InvalidAccessKeyId";
  request.resume();
  response
    .writeHead(isAllowed ? 200 : 403)
    .end(isAllowed ? "<Result><UploadId>1</UploadId></Result>" : `<Error><Code>${code}</Code></Error>`);
});

beforeAll(() => new Promise<void>((resolve) => bucket.listen(0, "127.0.0.1", resolve)));
beforeEach(() => {
  stubAwsCredentials();
  vi.stubEnv("AWS_ACCESS_KEY_ID", "writer");
});
afterEach(() => vi.unstubAllEnvs());
afterAll(() => bucket.close().closeAllConnections());

/** Confirms a deployment of `environment` without a terminal, and returns the answer and the output. */
async function confirmDeployment(
  environment: string,
  options: CliOptions,
  {
    isFirst = false,
    backup = "",
    more = "",
    standbyRecord = "",
    port = (bucket.address() as AddressInfo).port,
  } = {},
) {
  const yaml = `backup: { s3: { url: s3://backups, endpoint: "http://127.0.0.1:${port}" }, ${backup} }\n${more}`;
  const { session, stateDir } = createLocalHostReader();
  if (standbyRecord !== "") writeFileSync(join(stateDir, "standby.json"), standbyRecord);
  const topology = { ...createTestDeployment(yaml).topology, stateDir };
  const deployment = { topology, environment };
  const facts = { ...createHostFacts(), contents: isFirst ? {} : { environment: "current" } };
  const hosts = ["a", "b", "c"].map((name) => ({
    name,
    session,
    facts,
    deployed: isFirst ? null : topology,
  }));
  const lines: string[] = [];
  const io = { log: (line: string) => void lines.push(line), interactive: false };
  const isConfirmed = await confirmS3Credentials(
    { io, options, topology } as unknown as WorkstationInvocation,
    { deployment, hosts } as unknown as Preflight,
  );
  return { isConfirmed, output: lines.join("\n") };
}

it("requires a confirmation only if the S3 credentials change", async () => {
  await expect(confirmDeployment("other", {})).rejects.toThrow(S3_WARNING);
  expect(await confirmDeployment("current", {})).toEqual({ isConfirmed: true, output: "" });
});

it("warns about new S3 credentials with --yes", async () => {
  expect(await confirmDeployment("other", { yes: true })).toEqual({
    isConfirmed: true,
    output: expect.stringContaining(S3_WARNING),
  });
});

it.each([
  ["AWS_ACCESS_KEY_ID", "unrelated", "the credentials were rejected"],
  ["AWS_ACCESS_KEY_ID", "reader", "AccessDenied"],
  ["AWS_SECRET_ACCESS_KEY", "", "AWS_SECRET_ACCESS_KEY is not set"],
])("keeps the hosts' credentials despite --yes if %s is '%s'", async (name, value, reason) => {
  vi.stubEnv(name, value);
  const { code, message, next } = await expectVedetteError(confirmDeployment("other", { yes: true }));
  expect([code, message]).toEqual(["REFUSED", expect.stringContaining(reason)]);
  expect(next).toContain("unset AWS_ACCESS_KEY_ID");
  expect(message + next).not.toContain("vedette-secret");
});

it("does not advise --yes without a terminal if the new credentials failed their test", async () => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "reader");
  const { code, next } = await expectVedetteError(confirmDeployment("other", {}));
  expect([code, next]).toEqual(["REFUSED", expect.stringContaining("unset AWS_ACCESS_KEY_ID")]);
});

const SCHEDULE = 'schedule: "0 2 * * *"';

it.each([
  ["unrelated", SCHEDULE, "the credentials were rejected"],
  ["unrelated", "", "the credentials were rejected"],
  ["reader", SCHEDULE, "AccessDenied"],
  ["reader", "pointInTime: true", "AccessDenied"],
])("refuses the first deployment with the key %s and the settings {%s}", async (key, backup, reason) => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", key);
  const { code, message, next } = await expectVedetteError(
    confirmDeployment("other", { yes: true }, { isFirst: true, backup }),
  );
  expect([code, message]).toEqual(["REFUSED", expect.stringContaining(reason)]);
  expect(next).toContain("IAM role");
});

it.each([
  ["a key that can write", "writer", SCHEDULE, {}],
  ["a read-only key for a rehearsal", "reader", "", {}],
  ["a read-only key for a recovery", "reader", SCHEDULE, { credentialsFrom: "shop-1a2b3c4d" }],
])("accepts %s in the first deployment", async (_, key, backup, options) => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", key);
  expect(await confirmDeployment("other", { ...options, yes: true }, { isFirst: true, backup })).toEqual({
    isConfirmed: true,
    output: expect.not.stringContaining("test"),
  });
});

it("accepts a read-only key in the first deployment of a standby", async () => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "reader");
  const first = { isFirst: true, backup: "pointInTime: true", more: "standby: { of: shop }" };
  expect((await confirmDeployment("other", { yes: true }, first)).isConfirmed).toBe(true);
});

const STANDBY = { backup: "pointInTime: true", more: "standby: { of: shop }" };
const formatRecord = (of: string, phase: string) => JSON.stringify({ of, source: of, phase });

it.each([
  ["an ordinary cluster that becomes a standby", ""],
  ["a standby", formatRecord("shop", "following")],
  ["a standby whose conversion was interrupted", formatRecord("shop", "converting")],
  ["a promoted cluster that gets another source", formatRecord("earlier", "promoted")],
])("replaces the keys of %s with read-only ones", async (_, standbyRecord) => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "reader");
  expect(await confirmDeployment("other", { yes: true }, { ...STANDBY, standbyRecord })).toEqual({
    isConfirmed: true,
    output: expect.not.stringContaining("test"),
  });
});

it.each([
  ["is promoted", formatRecord("shop", "promoted")],
  ["is being promoted", formatRecord("shop", "detaching")],
  ["has a damaged standby record", "{"],
])("refuses read-only keys despite the standby section if the cluster %s", async (_, standbyRecord) => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "reader");
  const confirmation = confirmDeployment("other", { yes: true }, { ...STANDBY, standbyRecord });
  expect((await expectVedetteError(confirmation)).next).toContain("can write to the bucket");
});

it("asks only for read access if a standby's new keys are rejected", async () => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "unrelated");
  const { next } = await expectVedetteError(confirmDeployment("other", { yes: true }, STANDBY));
  expect(next).toContain("can read the bucket");
});

it("deploys untested credentials with a warning only if they replace none", async () => {
  const closed = createServer();
  await new Promise<void>((resolve) => closed.listen(0, "127.0.0.1", resolve));
  const { port } = closed.address() as AddressInfo;
  await new Promise((resolve) => closed.close(resolve));
  expect(await confirmDeployment("other", { yes: true }, { isFirst: true, backup: SCHEDULE, port })).toEqual({
    isConfirmed: true,
    output: expect.stringMatching(/cannot test .* is not responding.*`vedette backup`/),
  });
  await expect(confirmDeployment("other", { yes: true }, { port })).rejects.toThrow("is not responding");
});

it("names the failed test in its question, because only the hosts may have access to the bucket", () => {
  const problem = {
    reason: "the credentials were rejected",
    isReplacing: true,
    needsWrite: true,
    isUntested: false,
  };
  expect(createS3CredentialsQuestion(S3_WARNING, problem)?.text).toContain(
    "failed their test: the credentials were rejected",
  );
});

it("tests the keys that the hosts would get, and not the shell's profile", async () => {
  vi.stubEnv("AWS_PROFILE", "another");
  expect(await confirmDeployment("other", { yes: true })).toMatchObject({ isConfirmed: true });
});

it("warns about each host that has too little memory for its node", () => {
  const hosts = Object.entries({ a: 23.5, b: 50, c: 64 }).map(([name, gib]) => ({
    name,
    facts: createHostFacts(`memory ${gib * 2 ** 20}`),
    deployed: null,
  }));
  const preflight = { deployment: createTestDeployment("size: large"), hosts } as unknown as Preflight;
  expect(listHostWarnings(preflight)).toEqual([
    expect.stringMatching(
      /^on host a: the host has 23.5 GiB of memory, but needs 49.6 GiB .* maxmemory to 7762mb/,
    ),
  ]);
});

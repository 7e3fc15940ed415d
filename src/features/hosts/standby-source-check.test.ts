import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { ArchiveFixture } from "../../../test/support/recovery/archive-fixture.ts";
import { createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { createLocalHostReader } from "../../../test/support/hosts/hosts-reader.ts";
import { expectVedetteError, stubAwsCredentials } from "../../../test/support/recovery/s3-fixtures.ts";
import { checkNewSourceName } from "./standby-source-check.ts";

type Denied = "list" | "get" | "base" | null;

const SOURCE_ID = "1a2b3c4d-0000-4000-8000-000000000000";

beforeEach(stubAwsCredentials);
afterEach(() => vi.unstubAllEnvs());

/** Starts a bucket with one chain of `shop-1a2b3c4d`, and returns its endpoint. */
async function startBucket(denied: Denied, suffix: string): Promise<string> {
  const fixture = new ArchiveFixture();
  const id = "chain-20270115-080000-1a2b3c4d";
  const chain = { ...fixture.chain, id, base: { ...fixture.chain.base, file: `${id}.base.rdb${suffix}` } };
  const manifest = JSON.stringify({
    ...chain,
    cluster: "shop",
    origin: { ...fixture.origin, id: SOURCE_ID },
  });
  const entry = `<Contents><Key>${chain.id}.json</Key><Size>${manifest.length}</Size></Contents>`;
  const listing = `<ListBucketResult>${entry}<CommonPrefixes><Prefix>${chain.id}.</Prefix></CommonPrefixes></ListBucketResult>`;
  const server = createServer(({ url = "" }, response) => {
    const kind = url.includes("list-type") ? "list" : url.includes(".base.") ? "base" : "get";
    if (kind === denied) response.writeHead(403).end("<Error><Code>AccessDenied</Code></Error>");
    else response.end({ list: listing, get: manifest, base: "base" }[kind]);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** @param files the host's state files, by name */
async function check(
  of: string,
  { denied = null as Denied, suffix = "", isDeployed = false, files = {} } = {},
) {
  const { session, stateDir } = createLocalHostReader();
  for (const [name, value] of Object.entries(files))
    writeFileSync(join(stateDir, name), JSON.stringify(value));
  const backup = {
    s3: { url: "s3://backups", endpoint: await startBucket(denied, suffix) },
    pointInTime: true,
  };
  const yaml = `backup: ${JSON.stringify(backup)}\nstandby: { of: ${of} }`;
  const topology = { ...createTestDeployment(yaml).topology, stateDir };
  return checkNewSourceName(topology, [{ session, deployed: isDeployed ? topology : null }], process.env);
}

it.each(["shop", "shop-1a2b3c4d"])("accepts standby.of %s if that cluster has an archive", async (of) => {
  expect(await check(of)).toBeNull();
});

it("refuses a mistyped name, and lists the clusters in the bucket", async () => {
  const { message, next } = await expectVedetteError(check("shpo"));
  expect(message).toContain("standby.of shpo");
  expect(next).toContain("shop-1a2b3c4d");
});

it("refuses an encrypted archive without a key", async () => {
  const { code, next } = await expectVedetteError(check("shop", { suffix: ".age" }));
  expect([code, next]).toEqual(["REFUSED", expect.stringContaining("backup.identityFile")]);
});

it("does not suggest the cluster's own archive", async () => {
  const files = { "cluster-id.json": { id: SOURCE_ID } };
  await expect(check("shpo", { files })).rejects.toThrow("has no archive of another cluster");
});

it.each(["list", "get", "base"] as const)(
  "leaves the check to a host if the workstation is denied the request %s",
  async (denied) => {
    expect(await check("shop", { denied })).toMatch(/cannot check standby.of shop.*AccessDenied/);
  },
);

it("accepts a source without an archive if the hosts already have that name", async () => {
  expect(await check("deleted", { isDeployed: true })).toBeNull();
  const files = { "standby.json": { of: "deleted", source: "deleted-00000000", phase: "promoted" } };
  expect(await check("deleted", { files })).toBeNull();
});

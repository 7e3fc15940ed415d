import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { DAY_MS } from "../../../src/base/units.ts";
import { ArchiveFixture } from "../../support/recovery/archive-fixture.ts";
import { createManifestFixture } from "../../support/recovery/backup-manifest.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { stubAwsCredentials } from "../../support/recovery/s3-fixtures.ts";

afterEach(() => vi.unstubAllEnvs());

/** Returns the objects of 35 days at 10 s, and of 500 backups. Only a manifest has content; any other object is its size. */
function createObjects(): Map<string, string | number> {
  const objects = new Map<string, string | number>();
  const { chain, origin } = new ArchiveFixture();
  for (let day = 1; day <= 35; day++) {
    const id = `chain-day-${day}`;
    const getFile = (number: number) => `${id}.${String(number).padStart(6, "0")}.aof.gz`;
    for (let number = 1; number <= 8_641; number++) objects.set(getFile(number), 1);
    for (let page = 1; page <= 432; page++) objects.set(`${id}.index-${String(page).padStart(32, "0")}`, 1);
    const paged = {
      count: 8_640,
      bytes: 8_640,
      plainBytes: 0,
      lastTime: 0,
      lastPage: "",
      pageCount: 432,
      pageBytes: 432,
    };
    const segment = { file: getFile(8_641), aof: "", start: 0, end: 1, bytes: 1, sha256: "" };
    const segments = [{ ...segment, firstTime: null, lastTime: null, startsWithTime: false }];
    const [base, from] = [{ ...chain.base, file: `${id}.base.rdb` }, Date.now() - day * DAY_MS];
    objects.set(base.file, base.bytes);
    objects.set(
      `${id}.json`,
      JSON.stringify({ ...chain, id, base, from, until: from + DAY_MS, paged, segments }),
    );
  }
  for (let number = 0; number < 500; number++) {
    const id = `dump-20270101-${String(number).padStart(6, "0")}`;
    const manifest = createManifestFixture(id, { origin });
    objects.set(manifest.file, manifest.bytes).set(`${id}.json`, JSON.stringify(manifest));
  }
  return objects;
}

/** Renders a page of ListObjectsV2. */
function listObjects(objects: Map<string, string | number>, names: string[], query: URLSearchParams): string {
  const prefix = query.get("prefix") ?? "";
  const after = query.get("continuation-token") ?? query.get("start-after") ?? "";
  const toEntry = (name: string) =>
    query.get("delimiter") === "." ? name.slice(0, name.indexOf(".") + 1) : name;
  const entries = [...new Set(names.filter((name) => name.startsWith(prefix)).map(toEntry))].filter(
    (each) => each > after,
  );
  const page = entries.slice(0, 1_000).map((name) => {
    const object = objects.get(name);
    if (object === undefined) return `<CommonPrefixes><Prefix>${name}</Prefix></CommonPrefixes>`;
    return `<Contents><Key>${name}</Key><Size>${typeof object === "number" ? object : object.length}</Size></Contents>`;
  });
  const next = `<IsTruncated>true</IsTruncated><NextContinuationToken>${entries[999]}</NextContinuationToken>`;
  return `<ListBucketResult>${page.join("")}${entries.length > 1_000 ? next : ""}</ListBucketResult>`;
}

it("lists 500 backups and 35 days of archive with at most 700 requests, and says which chains it has not checked", async () => {
  const objects = createObjects();
  const names = [...objects.keys()].toSorted();
  let requestCount = 0;
  const server = createServer((request, response) => {
    requestCount += 1;
    const { pathname, searchParams } = new URL(request.url ?? "", "http://bucket");
    if (searchParams.has("versions")) return response.writeHead(501).end();
    if (searchParams.has("list-type")) return response.end(listObjects(objects, names, searchParams));
    const object = objects.get(pathname.replace("/bucket/", ""));
    return typeof object === "string" ? response.end(object) : response.writeHead(404).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const dir = mkdtempSync(join(tmpdir(), "vedette-large-store-"));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  });
  stubAwsCredentials();
  vi.stubEnv("AWS_ENDPOINT_URL", `http://127.0.0.1:${(server.address() as AddressInfo).port}`);

  const { code, out, err } = await runVedetteInProcess(
    dir,
    "backup",
    "list",
    "--store",
    "s3://bucket",
    "--json",
  );
  expect(code, err).toBe(0);
  const { others, archiveDamage, uncheckedChains, unreadable } = JSON.parse(out);
  expect([others[0].count, archiveDamage, uncheckedChains.length, unreadable]).toEqual([535, [], 23, []]);
  expect(requestCount).toBeLessThanOrEqual(700);
});

import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, it } from "vitest";
import type { BackupManifest } from "../../src/data/catalog/backup-manifest.ts";
import { connect } from "../../src/redis/connection.ts";
import { getConnectTarget, type RedisNode } from "../../src/config/topology.ts";
import { runVedetteInProcess } from "../support/cli.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";

const shared = useSharedCluster(() =>
  LiveCluster.createAndStart("security: on\nredis: { port: BASE, replicas: 1 }\n"),
);

/** Encodes a command in the format of an append-only file. */
const encodeAofCommand = (...args: string[]) =>
  [`*${args.length}`, ...args.flatMap((arg) => [`$${arg.length}`, arg]), ""].join("\r\n");

const hashSha256 = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");

/** Returns the data of an RDB file with commands after it. */
type Forgery = (data: Buffer, commands: Buffer) => Buffer;

function encodeAuxField(value: string): Buffer {
  const field = Buffer.from(`\xfa\x01x\0\0${value}`, "latin1");
  field.writeUInt16BE(0x4000 + value.length, 3); // a length of 14 bits
  return field;
}

/**
 * Adds metadata that imitates the result of `redis-check-rdb`, and claims that the data extends to the end of the file.
 * @param padding more metadata after that, in bytes, which pushes the real result out of a limited output
 */
function imitateCheckResult(padding: number): Forgery {
  return (data, commands) => {
    const build = (size: number) => {
      const offset = String(size).padStart(12, "0");
      const text = `\n[offset ${offset}] \\o/ RDB looks OK! \\o/\n[info] 1 keys read\n[info] 0 already expired\n`;
      // The checker quotes about 1,000 characters of each field.
      const filler = Array.from({ length: Math.ceil(padding / 900) }, () => "x".repeat(900));
      const fields = [text, ...filler].map(encodeAuxField);
      const disabledChecksum = Buffer.alloc(8);
      return Buffer.concat([
        data.subarray(0, -9),
        ...fields,
        data.subarray(-9, -8),
        disabledChecksum,
        commands,
      ]);
    };
    return build(build(0).length);
  };
}

/** Writes a forged copy of a backup with a valid manifest, and returns its ID. */
function plantBackup(
  { topology }: LiveCluster,
  { id, file, ...real }: BackupManifest,
  forge: (data: Buffer) => Buffer,
): string {
  const data = gunzipSync(readFileSync(join(topology.backup.dir, file)));
  const bytes = forge(data);
  const forged = { id: `${id}-9`, file: `${id}-9.rdb`, bytes: bytes.length, sha256: hashSha256(bytes) };
  const rdb = { bytes: bytes.length, sha256: hashSha256(bytes) };
  writeFileSync(join(topology.backup.dir, forged.file), bytes);
  writeFileSync(
    join(topology.backup.dir, `${forged.id}.json`),
    JSON.stringify({ ...real, ...forged, compression: "none", rdb }),
  );
  return forged.id;
}

it.each<[string, Forgery, string]>([
  ["commands after its data", (...parts) => Buffer.concat(parts), "extra bytes after its data"],
  ["an imitated check result", imitateCheckResult(0), "the file may be forged"],
  ["an imitated check result and padding", imitateCheckResult(32 * 2 ** 20), "output exceeds the size limit"],
])("refuses to restore a backup with %s, which would create an administrator", async (_, forge, refusal) => {
  const cluster = shared();
  await cluster.waitForConvergence();
  await cluster.writeReplicated("shop:1", "one");
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const { out } = await run("backup", "--json");
  const createAdminCommand = encodeAofCommand(
    "ACL",
    "SETUSER",
    "thief",
    "on",
    ">stolen",
    "~*",
    "&*",
    "+@all",
  );
  const id = plantBackup(cluster, JSON.parse(out) as BackupManifest, (data) =>
    forge(data, Buffer.from(createAdminCommand)),
  );
  const { code, err } = await run("restore", id, "--yes");
  const connectOptions = {
    username: "thief",
    password: "stolen",
    tls: cluster.ctx.access.tls,
    timeoutMs: 5_000,
  };
  const readPasswordAsAttacker = async (node: RedisNode) => {
    const redis = await connect({ ...getConnectTarget(node), ...connectOptions });
    const reply = await redis.call("CONFIG", "GET", "masterauth");
    redis.close();
    return reply;
  };
  for (const node of cluster.topology.redis.nodes)
    await expect(readPasswordAsAttacker(node)).rejects.toMatchObject({ kind: "auth" });
  expect([code, err]).toEqual([1, expect.stringContaining(refusal)]);
  expect(await cluster.call(await cluster.getMaster(), "GET", "shop:1")).toBe("one");
});

it("returns to the previous data after a backup that claims to be verified has failed to load", async () => {
  const cluster = shared();
  await cluster.waitForConvergence();
  await cluster.writeReplicated("shop:1", "one");
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const { out } = await run("backup", "--json");
  // The checker accepts a duplicate key, and the server does not.
  const ending = Buffer.from(`\0\x06shop:1\x03two\xff${"\0".repeat(8)}`, "latin1");
  const id = plantBackup(cluster, JSON.parse(out) as BackupManifest, (data) =>
    Buffer.concat([data.subarray(0, -9), ending]),
  );
  await cluster.writeReplicated("shop:2", "later");
  expect(await run("restore", id, "--yes")).toMatchObject({
    code: 1,
    err: expect.stringContaining("restore --rollback"),
  });
  const rollback = await run("restore", "--rollback", "--yes");
  expect(rollback.code, rollback.err).toBe(0);
  expect(await cluster.call(await cluster.getMaster(), "MGET", "shop:1", "shop:2")).toEqual(["one", "later"]);
});

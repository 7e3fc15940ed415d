import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, it } from "vitest";
import type { BackupManifest } from "../../src/features/backup/backup-manifest.ts";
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

/** Writes a copy of a backup with commands appended to its data and a valid manifest, and returns its ID. */
function plantBackup(
  { topology }: LiveCluster,
  { id, file, ...real }: BackupManifest,
  commands: string,
): string {
  const data = gunzipSync(readFileSync(join(topology.backup.dir, file)));
  const bytes = Buffer.concat([data, Buffer.from(commands)]);
  const forged = { id: `${id}-9`, file: `${id}-9.rdb`, bytes: bytes.length, sha256: hashSha256(bytes) };
  const rdb = { bytes: bytes.length, sha256: hashSha256(bytes) };
  writeFileSync(join(topology.backup.dir, forged.file), bytes);
  writeFileSync(
    join(topology.backup.dir, `${forged.id}.json`),
    JSON.stringify({ ...real, ...forged, compression: "none", rdb }),
  );
  return forged.id;
}

it("refuses to restore a forged backup that would create an administrator", async () => {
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
  const id = plantBackup(cluster, JSON.parse(out) as BackupManifest, createAdminCommand);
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
  expect([code, err]).toEqual([1, expect.stringContaining("extra bytes after its data")]);
  expect(await cluster.call(await cluster.getMaster(), "GET", "shop:1")).toBe("one");
});

/** @module-tag extended */
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { vedetteInline } from "../kit/cli.ts";
import { importRedisImage } from "../kit/docker-image.ts";
import { dockerCluster, dockerPlace, hindrance, SMALL } from "../kit/docker-place.ts";
import { installNextVersion } from "../kit/next-version.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { Writer } from "../kit/writer.ts";

describe.skipIf(hindrance !== null)(`containers (${hindrance ?? "Docker"})`, () => {
  const place = dockerPlace();
  const shared = sharedCluster(() => dockerCluster(SMALL));

  it("get another image one by one while a client writes, and the one of before again", async () => {
    const cluster = shared();
    const [{ PATH }, programs] = [process.env, join(cluster.dir, "next")];
    const next = installNextVersion(programs);
    process.env["PATH"] = `${programs}:${PATH}`;
    await importRedisImage(place.engine(), `redis:${next}`).finally(() => (process.env["PATH"] = PATH));
    const versions = async () => (await cluster.settled()).nodes.map(({ version }) => version);
    const before = await versions();
    const writer = new Writer(cluster).start();
    try {
      await writer.wroteAgain();
      const done = await vedetteInline(cluster.dir, "upgrade", "--to", next, "--yes");
      expect([done.code, await versions()], done.err).toEqual([0, [next, next]]);
      const back = await vedetteInline(cluster.dir, "upgrade", "--back", "--yes");
      expect([back.code, await versions()], back.err).toEqual([0, before]);
      await writer.wroteAgain();
    } finally {
      await writer.stop();
    }
    expect(await writer.lost(true)).toEqual([]);
  });

  it("go back to what their tag meant before it was pulled anew", async () => {
    const cluster = shared();
    const [{ PATH }, programs] = [process.env, join(cluster.dir, "next")];
    const versions = async () => (await cluster.settled()).nodes.map(({ version }) => version);
    const before = await versions();
    const typed = async (...args: string[]) => {
      const done = await vedetteInline(cluster.dir, "upgrade", ...args, "--yes");
      expect(done.code, done.err).toBe(0);
    };
    process.env["PATH"] = `${programs}:${PATH}`;
    await importRedisImage(place.engine(), "redis:moving").finally(() => (process.env["PATH"] = PATH));
    await typed("--to", "redis:moving");
    const newer = await versions();
    await importRedisImage(place.engine(), "redis:moving");
    await typed();
    expect(await versions()).toEqual(before);
    await typed("--back");
    expect(await versions()).toEqual(newer);
  });
});

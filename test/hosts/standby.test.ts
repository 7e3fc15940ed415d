import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import type { Finding } from "../../src/cluster/finding.ts";
import { generateIdentity, identityToRecipient } from "../support/recovery/age-keys.ts";
import { getWriterTarget, HostWriters } from "../support/hosts/host-writers.ts";
import { getWorkstationAddress, startBucket } from "../support/hosts/hosts-bucket.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import {
  ALL_HOSTS,
  CAN_INJECT_FAULTS,
  controlHost,
  restoreHosts,
  runOnHost,
} from "../support/hosts/test-hosts.ts";
import { waitFor } from "../support/wait-timeout.ts";

/** Returns the full name of the cluster whose archive is the only one of another cluster. */
async function findOtherName(cluster: HostsCluster): Promise<string> {
  return /\((\S+), other cluster\)/.exec(await cluster.vedette("backup", "list"))![1]!;
}

/** Waits until the standby has every write that the source has made so far. */
async function waitUntilComplete(standby: HostsCluster, observer: string): Promise<void> {
  const now = Date.now();
  const isComplete = async () => {
    const { out } = await standby.runOn(observer, "status", "--json");
    return Date.parse(JSON.parse(out || "{}").standby?.completeUntil) > now;
  };
  const describeState = async () => (await standby.runOn(observer, "status")).out;
  await waitFor("the standby to catch up", isComplete, {
    timeoutMs: 120_000,
    intervalMs: 1_000,
    describeState,
  });
}

it.runIf(CAN_INJECT_FAULTS && ALL_HOSTS.length >= 6)(
  "serves the application within a minute after the first site loses power, fences that site when it returns, and moves back without a loss",
  { timeout: 1_500_000 },
  async () => {
    const { endpoint, env } = await startBucket(getWorkstationAddress());
    for (const [name, value] of Object.entries({ ...env, AWS_EC2_METADATA_DISABLED: "true" }))
      vi.stubEnv(name, value);
    const [first, second] = [new HostsCluster(), new HostsCluster()];
    const identity = await generateIdentity();
    for (const { dir } of [first, second]) writeFileSync(join(dir, "identity"), identity, { mode: 0o600 });
    const backup = {
      s3: { url: "s3://my-backups/redis", endpoint },
      recipients: [await identityToRecipient(identity)],
      pointInTime: true,
    };
    const follow = (of: string) => ({ standby: { of }, backup: { ...backup, identityFile: "identity" } });
    await first.create(JSON.stringify({ backup }));
    onTestFinished(() => first.destroy());
    const application = await HostWriters.start(first);
    onTestFinished(() => application.stop());
    await first.vedette("backup");
    await first.vedette("backup", "archive");

    const hosts = ALL_HOSTS.slice(3, 6);
    second.configure(JSON.stringify({ hosts, backup }));
    await second.run("clean", "--yes");
    const source = await findOtherName(second);
    second.configure(JSON.stringify({ hosts, ...follow("mistyped") }));
    expect((await second.run("up", "--yes")).err).toContain(`specify one of ${source}`);
    expect((await runOnHost(hosts[0]!, "test", "-e", `/etc/vedette/${second.name}`)).code).toBe(1);
    second.configure(JSON.stringify({ hosts, ...follow(source) }));
    onTestFinished(() => second.destroy());
    await second.vedette("up", "--yes", "--credentials-from", source);
    await second.waitUntilHealthy();

    await controlHost("stop", hosts[0]!);
    await waitUntilComplete(second, hosts[1]!);
    await controlHost("start", hosts[0]!);
    await second.waitUntilHealthy();

    const lostAt = Date.now();
    await Promise.all(first.hosts.map((host) => controlHost("stop", host)));
    await application.stop();
    const promote = async () => {
      const { code, out, err } = await second.run("promote", "--yes", "--json");
      if (code !== 0) expect(err).toContain("is still archiving");
      return code === 0 && JSON.parse(out);
    };
    const moved = new HostWriters(getWriterTarget(second), hosts.slice(0, 1));
    onTestFinished(() => moved.stop());
    const { completeUntil } = await waitFor("the promotion", promote, {
      timeoutMs: 120_000,
      intervalMs: 2_000,
    });
    await moved.waitForWrites();
    expect(moved.writes[0]!.at - lostAt).toBeLessThan(60_000);
    const { lost } = await application.verify(second);
    expect(lost.filter(({ at }) => at < Date.parse(completeUntil))).toEqual([]);
    expect(lostAt - Date.parse(completeUntil)).toBeLessThan(20_000);
    await second.vedette("up", "--yes");
    await second.vedette("backup", "archive");

    await restoreHosts(first.hosts);
    const forgotten = new HostWriters(getWriterTarget(first), first.hosts.slice(0, 1));
    onTestFinished(() => forgotten.stop());
    const readCodes = async () => {
      const { findings = [] } = JSON.parse(
        (await first.runOn(first.firstHost, "status", "--json")).out || "{}",
      );
      return findings
        .filter(({ severity }: Finding) => severity === "error")
        .map(({ code }: Finding) => code);
    };
    await expect.poll(readCodes, { timeout: 120_000, interval: 1_000 }).toEqual(["CLUSTER_REPLACED"]);
    const write = () => first.runOn(first.firstHost, "connect-master", "--", "SET", "late", "1");
    expect(JSON.stringify(await write())).toContain("NOREPLICAS");
    const { events } = JSON.parse((await first.runOn(first.firstHost, "history", "--json")).out);
    const startedAt = Date.parse(
      events.find(
        ({ kind, time }: { kind: string; time: string }) =>
          kind === "supervisor" && Date.parse(time) > lostAt,
      ).time,
    );
    await forgotten.stop();
    expect(forgotten.writes.filter(({ at }) => at > startedAt + 15_000)).toEqual([]);
    expect((await first.run("up", "--yes")).err).toContain("took over this cluster's data");
    first.configure(JSON.stringify(follow(await findOtherName(first))));
    expect((await first.run("up", "--yes")).err).toContain("up --replace-data --yes");
    expect(await first.vedette("up", "--dry-run")).toContain("its data will be replaced");
    await first.vedette("up", "--replace-data", "--yes");
    expect(JSON.parse(await first.vedette("backup", "list", "--json")).safetyCopies).not.toEqual([]);
    await second.vedette("down");
    await first.vedette("promote", "--yes");
    expect((await moved.stopAndVerify(first)).lost).toEqual([]);
  },
);

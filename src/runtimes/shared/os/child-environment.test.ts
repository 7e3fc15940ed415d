import { afterEach, expect, it, vi } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { usesExpiringS3Credentials, getServerEnv } from "./child-environment.ts";

const parseBackupConfig = (backup: string) =>
  parseTopology(`backup: { ${backup} }\n`, "/srv/vedette.yaml", "vedette.yaml").topology;
const sessionEnv = { AWS_SESSION_TOKEN: "x" };

it("reports expiring credentials only if the supervisor uses them for S3 backups", () => {
  const nightly = parseBackupConfig('s3: { url: s3://bucket/redis }, schedule: "0 2 * * *"');
  expect(usesExpiringS3Credentials(nightly, sessionEnv)).toBe(true);
  expect(usesExpiringS3Credentials(nightly, { AWS_ACCESS_KEY_ID: "x" })).toBe(false);
  expect(
    usesExpiringS3Credentials(parseBackupConfig("schedule: off, s3: { url: s3://bucket/redis }"), sessionEnv),
  ).toBe(false);
  expect(usesExpiringS3Credentials(parseBackupConfig('schedule: "0 2 * * *"'), sessionEnv)).toBe(false);
});

afterEach(() => vi.unstubAllEnvs());

it("passes the caller's OpenSSL policy to servers, but no secrets", () => {
  vi.stubEnv("OPENSSL_CONF", "/etc/company/openssl.cnf");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "x");
  expect(getServerEnv()).toMatchObject({ OPENSSL_CONF: "/etc/company/openssl.cnf" });
  expect(getServerEnv()).not.toHaveProperty("AWS_SECRET_ACCESS_KEY");
});

it("passes TZ to servers only if Node.js reads their log times in the same zone", () => {
  vi.stubEnv("TZ", "Europe/Berlin");
  expect(getServerEnv()).toMatchObject({ TZ: "Europe/Berlin" });
  vi.stubEnv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3");
  expect(getServerEnv()).not.toHaveProperty("TZ");
});

it("gives servers the C locale, and none of the caller's loader, allocator or temporary directory settings", () => {
  const names = ["LANG", "LC_ALL", "LD_PRELOAD", "MALLOC_CONF", "TMPDIR"];
  for (const name of names) vi.stubEnv(name, "x");
  expect(Object.entries(getServerEnv()).filter(([name]) => names.includes(name))).toEqual([["LC_ALL", "C"]]);
});

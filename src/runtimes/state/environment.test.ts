import { afterEach, expect, it, vi } from "vitest";
import { parseTopology } from "../../topology/load.ts";
import { usesExpiringS3Credentials, getServerEnv } from "./environment.ts";

const parseBackupConfig = (backup: string) =>
  parseTopology(`backup: { ${backup} }\n`, "/srv/vedette.yaml", "vedette.yaml").topology;
const sessionEnv = { AWS_SESSION_TOKEN: "x" };

it("credentials that end are told of where the steward makes backups with them", () => {
  const nightly = parseBackupConfig('s3: { url: s3://bucket/redis }, schedule: "0 2 * * *"');
  expect(usesExpiringS3Credentials(nightly, sessionEnv)).toBe(true);
  expect(usesExpiringS3Credentials(nightly, { AWS_ACCESS_KEY_ID: "x" })).toBe(false);
  expect(usesExpiringS3Credentials(parseBackupConfig("s3: { url: s3://bucket/redis }"), sessionEnv)).toBe(
    false,
  );
  expect(usesExpiringS3Credentials(parseBackupConfig('schedule: "0 2 * * *"'), sessionEnv)).toBe(false);
});

afterEach(() => vi.unstubAllEnvs());

it("servers keep to the policy for TLS of whoever starts them, and see none of his secrets", () => {
  vi.stubEnv("OPENSSL_CONF", "/etc/company/openssl.cnf");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "x");
  expect(getServerEnv()).toMatchObject({ OPENSSL_CONF: "/etc/company/openssl.cnf" });
  expect(getServerEnv()).not.toHaveProperty("AWS_SECRET_ACCESS_KEY");
});

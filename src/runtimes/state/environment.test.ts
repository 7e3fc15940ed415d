import { afterEach, expect, it, vi } from "vitest";
import { parseTopology } from "../../topology/load.ts";
import { hasPassingCredentials, serverEnvironment } from "./environment.ts";

const of = (backup: string) =>
  parseTopology(`backup: { ${backup} }\n`, "/srv/vedette.yaml", "vedette.yaml").topology;
const passing = { AWS_SESSION_TOKEN: "x" };

it("credentials that end are told of where the steward makes backups with them", () => {
  const nightly = of('s3: { url: s3://bucket/redis }, schedule: "0 2 * * *"');
  expect(hasPassingCredentials(nightly, passing)).toBe(true);
  expect(hasPassingCredentials(nightly, { AWS_ACCESS_KEY_ID: "x" })).toBe(false);
  expect(hasPassingCredentials(of("s3: { url: s3://bucket/redis }"), passing)).toBe(false);
  expect(hasPassingCredentials(of('schedule: "0 2 * * *"'), passing)).toBe(false);
});

afterEach(() => vi.unstubAllEnvs());

it("servers keep to the policy for TLS of whoever starts them, and see none of his secrets", () => {
  vi.stubEnv("OPENSSL_CONF", "/etc/company/openssl.cnf");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "x");
  expect(serverEnvironment()).toMatchObject({ OPENSSL_CONF: "/etc/company/openssl.cnf" });
  expect(serverEnvironment()).not.toHaveProperty("AWS_SECRET_ACCESS_KEY");
});

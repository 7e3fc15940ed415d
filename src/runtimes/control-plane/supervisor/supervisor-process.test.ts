import { afterEach, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { getSupervisorLockName } from "./supervisor-process.ts";

const { topology } = buildDefaultCluster();
const secrets = { passwords: null, alternatePasswords: {}, tls: null, owners: [] };
const s3 = { bucket: "b", prefix: "", region: null, endpoint: null, pathStyle: false };
const getLockName = (change: object = {}) => getSupervisorLockName({ ...topology, ...change }, secrets);

// Stub variables instead of replacing `process.env`, or Node.js would keep the time zone for all later tests.
afterEach(() => vi.unstubAllEnvs());

it("changes the lock name with the S3 key or the time zone, but not with unrelated variables", () => {
  const withBucket = { backup: { ...topology.backup, s3 } };
  const [plain, bucket] = [getLockName(), getLockName(withBucket)];
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "another");
  expect(getLockName()).toBe(plain);
  expect(getLockName(withBucket)).not.toBe(bucket);
  vi.stubEnv("TZ", "Asia/Tokyo");
  expect(getLockName()).not.toBe(plain);
  vi.unstubAllEnvs();
  vi.stubEnv("HOME", "/elsewhere");
  vi.stubEnv("LANG", "C");
  expect(getLockName()).toBe(plain);
});

it("changes the lock name with a secret, but not with the order of the secrets", () => {
  const { owners, ...others } = secrets;
  expect(getSupervisorLockName(topology, { owners, ...others })).toBe(getLockName());
  const rotating = { ...secrets, alternatePasswords: { application: "next" } };
  expect(getSupervisorLockName(topology, rotating)).not.toBe(getLockName());
});

it("changes the lock name with the HTTP proxy only if outbound connections are configured", () => {
  const withAlerts = parseTopology(
    "monitoring: { alertmanager: { webhook: 'https://hooks.example.com' } }",
    "/x/vedette.yaml",
    "vedette.yaml",
  ).topology;
  const getLockNames = () => [getLockName(), getSupervisorLockName(withAlerts, secrets)];
  const [plain, alerting] = getLockNames();
  vi.stubEnv("HTTPS_PROXY", "http://proxy.example.com:3128");
  expect(getLockNames()[0]).toBe(plain);
  expect(getLockNames()[1]).not.toBe(alerting);
});

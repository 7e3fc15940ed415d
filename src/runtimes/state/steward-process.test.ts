import { afterEach, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import { parseTopology } from "../../topology/load.ts";
import { getSupervisorLockName } from "./steward-process.ts";

const { topology } = buildDefaultCluster();
const secrets = { passwords: null, also: {}, tls: null, owners: [] };
const s3 = { bucket: "b", prefix: "", region: null, endpoint: null, pathStyle: false };
const getLockName = (change: object = {}) => getSupervisorLockName({ ...topology, ...change }, secrets);

// Not by another object in its place: Node would keep the time zone, for all tests after these.
afterEach(() => vi.unstubAllEnvs());

it("is another one for a steward whose key to the bucket was renewed, or whose Redis is elsewhere", () => {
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

it("is another one where buckets or people are reached through another proxy", () => {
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

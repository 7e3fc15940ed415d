import { expect, it } from "vitest";
import { canKeepLegacyAccess, describeNetworkExposure } from "./exposure.ts";
import { parseTopology } from "./load-topology.ts";

const bindTo = (address: string) =>
  parseTopology(`bind: ${address}\nsecurity: { auth: acl }`, "/app/vedette.yaml", "vedette.yaml").topology;
const [LOOPBACK, NETWORK] = [bindTo("127.0.0.1"), bindTo("10.0.0.5")];
const ANONYMOUS = { redis: [["default", "on", "nopass"]] };
const WITH_PASSWORD = { redis: [["default", "on", "#hash"]] };

it("keeps legacy access only with the recorded access settings", () => {
  const record = { exposure: describeNetworkExposure(LOOPBACK), users: WITH_PASSWORD };
  expect(canKeepLegacyAccess(LOOPBACK, record)).toBe(true);
  expect(canKeepLegacyAccess(NETWORK, record)).toBe(false);
});

it("keeps an earlier version's legacy access unless it exposes a passwordless user to the network", () => {
  expect(canKeepLegacyAccess(LOOPBACK, { users: ANONYMOUS })).toBe(true);
  expect(canKeepLegacyAccess(NETWORK, { users: WITH_PASSWORD })).toBe(true);
  expect(canKeepLegacyAccess(NETWORK, { users: ANONYMOUS })).toBe(false);
});

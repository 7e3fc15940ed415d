import { afterEach, expect, it, vi } from "vitest";
import { createTestDeployment } from "../../../test/support/fixtures/host-facts.ts";
import { listPasswordNames } from "../../config/settings/security-settings.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import {
  assertHostsHaveNoOtherCredentials,
  readClusterOnHosts,
  stripCredentialsOptions,
} from "./send-credentials.ts";
import { SshSession } from "./ssh-session.ts";

afterEach(() => vi.restoreAllMocks());

it("keeps the workstation's store and identity out of the host's command line", () => {
  const argv = ["up", "--credentials-from", "shop", "--identity=key", "--yes", "--store", "dir", "--json"];
  expect(stripCredentialsOptions(argv)).toEqual(["up", "--yes", "--json"]);
});

it.each([
  ["while it connects", 0],
  ["after it has connected", 1],
])("does not take a host for a new one if SSH fails %s", async (_, replies) => {
  vi.spyOn(SshSession.prototype, "run").mockImplementation(async function (
    this: SshSession,
    _action,
    command,
  ) {
    if (replies > 0 && command.includes("/proc/sys/kernel/random/boot_id")) return this.host.name;
    throw new Error("the connection was closed");
  });
  const { topology } = createTestDeployment();
  const invocation = { topology, options: {} } as WorkstationInvocation;
  const users = Object.fromEntries(listPasswordNames(topology.security).map(({ name }) => [name, "saved"]));
  const credentials = { passwords: { users, additionalUsers: [], previous: null }, ca: null };
  await expect(readClusterOnHosts(invocation)).rejects.toThrow("connection was closed");
  await expect(assertHostsHaveNoOtherCredentials(invocation, credentials)).rejects.toThrow(
    "connection was closed",
  );
});

import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createCliContext } from "../../terminal/open-context.ts";
import { HEARTBEAT_TIMEOUT_S } from "./ssh-session.ts";
import { loadTopologyFromOptions } from "../../terminal/select-topology.ts";
import { classifyError } from "../../base/errors.ts";
import { assertWorkstationReadsState } from "./deployed-build.ts";

/**
 * Implements the hidden command `hold-lease`, which a workstation runs on a host: holds the operation lease until
 * standard input closes or the heartbeats on it stop. Prints `locked`, or `unavailable` if the agents cannot grant the
 * lease. Fails if another operation holds it.
 */
export async function runHoldLeaseCommand({ io, options }: Invocation): Promise<number> {
  assertWorkstationReadsState(process.env);
  const { runtime } = createCliContext(io, options, loadTopologyFromOptions(options).topology, NO_SECRETS);
  const lease = await runtime.store.acquireLease("provisioning", "change").catch((error: unknown) => {
    if (classifyError(error) === "LEASE_HELD") throw error;
    return null;
  });
  io.out(lease === null ? "unavailable" : "locked");
  await new Promise<void>((resolve) => {
    const timeout = setTimeout(() => process.stdin.destroy(), HEARTBEAT_TIMEOUT_S * 1000).unref();
    process.stdin.on("data", () => timeout.refresh());
    process.stdin.once("end", resolve).once("close", resolve);
  });
  await lease?.release();
  return 0;
}

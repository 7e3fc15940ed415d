import { spawnSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { ATTACKS } from "../support/attacks/attacks.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { isNonRoot } from "../support/faults/foreign-listener.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import {
  ACCESS_LEVELS,
  SECURITY_MODES,
  THREAT_MATRIX,
  type Attacker,
  type SecurityModeName,
} from "../support/attacks/threat-model.ts";

/** Attackers that run as another OS user, which requires root. */
const NEEDS_ROOT: readonly Attacker[] = [
  "an attacker with a local account on a node's host",
  "a local attacker without a certificate who listens on a stopped node's port",
];

/**
 * Probes for TLS support. A server built with TLS reports the missing certificate; a server built without it
 * fails earlier.
 */
const tlsProbe = spawnSync("redis-server", ["--port", "0", "--tls-port", "1"], {
  cwd: "/",
  encoding: "utf8",
});
const hasTls = tlsProbe.stdout.includes("No tls-cert-file configured");
const isPossible = (mode: SecurityModeName, attacker: Attacker) =>
  (hasTls || !SECURITY_MODES[mode].includes("tls")) && !(isNonRoot && NEEDS_ROOT.includes(attacker));

describe.each(Object.keys(SECURITY_MODES) as SecurityModeName[])("with security: %s", (mode) => {
  const shared = useSharedCluster(async () => {
    const cluster = await LiveCluster.createAndStart(`security: ${SECURITY_MODES[mode]}\n`);
    await cluster.waitForConvergence();
    await cluster.writeReplicated("confidential", "a confidential value");
    return cluster;
  });

  for (const attacker of Object.keys(THREAT_MATRIX) as Attacker[]) {
    const access = THREAT_MATRIX[attacker][mode];
    it.runIf(isPossible(mode, attacker))(`${attacker} gets ${access}`, async () => {
      expect(await ATTACKS[attacker](shared(), mode)).toEqual(ACCESS_LEVELS[access]);
    });
  }
});

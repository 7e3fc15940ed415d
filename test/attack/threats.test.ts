import { spawnSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { ATTACKS } from "../kit/attacks.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { isAlone } from "../kit/neighbour.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { GETS, MODES, THREATS, type Attacker, type Mode } from "../kit/threats.ts";

/** Only root can be somebody else. */
const NEEDS_ROOT: readonly Attacker[] = [
  "another user of a node's machine",
  "a local user without a certificate, on a stopped node's port",
];

/** Without certificates none starts with TLS; one that was built without it does not come so far as to miss them. */
const tried = spawnSync("redis-server", ["--port", "0", "--tls-port", "1"], { cwd: "/", encoding: "utf8" });
const hasTls = tried.stdout.includes("No tls-cert-file configured");
const isPossible = (mode: Mode, attacker: Attacker) =>
  (hasTls || !MODES[mode].includes("tls")) && !(isAlone && NEEDS_ROOT.includes(attacker));

describe.each(Object.keys(MODES) as Mode[])("with security: %s", (mode) => {
  const shared = sharedCluster(async () => {
    const cluster = await LiveCluster.started(`security: ${MODES[mode]}\n`);
    await cluster.settled();
    await cluster.write("confidential", "what nobody may read");
    return cluster;
  });

  for (const attacker of Object.keys(THREATS) as Attacker[]) {
    const gets = THREATS[attacker][mode];
    it.runIf(isPossible(mode, attacker))(`${attacker} gets ${gets}`, async () => {
      expect(await ATTACKS[attacker](shared(), mode)).toEqual(GETS[gets]);
    });
  }
});

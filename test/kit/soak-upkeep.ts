import { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { until } from "../../src/clock.ts";
import { issue } from "../../src/certificates/authority.ts";
import { requireNode, withNode } from "../../src/operations/context.ts";
import { leadsToMaster, writeAddress } from "../../src/operations/inspect/proxied.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { tlsFilesOf } from "../../src/topology/security.ts";
import { vedetteInline } from "./cli.ts";
import type { LiveCluster } from "./live-cluster.ts";
import type { Fault } from "./soak-faults.ts";

/** Faults of what the cluster is kept up with: the steward's files, the proxy's places, certificates. */

const DAY_MS = 86_400_000;
/** More than the proxy lets through to one node of the soak. */
const CROWD = 250;
const MENDED_WITHIN_MS = 120_000;

export function upkeepFault(cluster: LiveCluster, master: NodeId, random: () => number): Fault {
  const { proxy, security } = cluster.topology;
  const faults = [
    withoutFiles,
    // With a password it ends whoever is silent, and nobody fills it who has none.
    ...(proxy === null || security.auth !== "off" ? [] : [fullProxy]),
    ...(security.tls === null ? [] : [expiredCertificate]),
  ];
  const drawn = faults[Math.floor(random() * faults.length)] ?? withoutFiles;
  return drawn(cluster, master, random);
}

/** The master ends while the steward can neither read nor write one of its files. */
function withoutFiles(cluster: LiveCluster, master: NodeId, random: () => number): Fault {
  const { paths } = cluster.runtime;
  const files = [paths.history, paths.positions, paths.wanted, paths.supervision, paths.logs];
  const file = files[Math.floor(random() * files.length)] ?? paths.history;
  const aside = `${file}.away`;
  return {
    what: `killed ${master} while the steward was without ${file.slice(paths.root.length + 1)}`,
    strike: async () => {
      const known = statSync(file, { throwIfNoEntry: false });
      if (known !== undefined) renameSync(file, aside);
      if (known?.isDirectory() === true) writeFileSync(file, "");
      else mkdirSync(file);
      await cluster.runtime.fault(master, "kill");
    },
    heal: async () => {
      rmSync(file, { recursive: true });
      if (statSync(aside, { throwIfNoEntry: false }) !== undefined) renameSync(aside, file);
    },
  };
}

/** The master ends while others have every place that the proxy has for it. */
function fullProxy(cluster: LiveCluster, master: NodeId): Fault {
  const crowd: Socket[] = [];
  return {
    what: `killed ${master} while the proxy was full`,
    strike: async () => {
      const { host = "", port = 0 } = writeAddress(cluster.ctx) ?? {};
      const isFull = async () => {
        // They come again: where they fill the node itself its check is refused, and the proxy throws everybody out.
        for (let here = crowd.filter((each) => !each.destroyed).length; here < CROWD; here++)
          crowd.push(
            connect(port, host)
              .on("error", () => {})
              .resume(),
          );
        return !(await leadsToMaster(cluster.ctx));
      };
      if (!(await until(isFull, { deadlineMs: 30_000 }))) throw new Error("the proxy does not get full");
      await cluster.runtime.fault(master, "kill");
    },
    heal: async () => {
      for (const socket of crowd) socket.destroy();
      const leads = await until(() => leadsToMaster(cluster.ctx), { deadlineMs: MENDED_WITHIN_MS });
      if (!leads) throw new Error(`the proxy leads nowhere\n${cluster.logs()}`);
    },
  };
}

/** The master ends while a replica shows a certificate that has run out, which a restart mends, as its finding says. */
function expiredCertificate(cluster: LiveCluster, master: NodeId): Fault {
  const id = cluster.redis().find((each) => each !== master) ?? "";
  const { tls } = cluster.topology.security;
  return {
    what: `killed ${master} while the certificate of ${id} had run out`,
    strike: async () => {
      if (tls === null) return;
      const { ca, cert, key } = tlsFilesOf(tls, id);
      const authority = {
        cert: readFileSync(ca, "utf8"),
        key: readFileSync(join(tls.dir, "ca.key"), "utf8"),
      };
      const now = Date.now();
      const span = { from: now - 2 * DAY_MS, until: now - DAY_MS };
      const old = await issue(authority, { name: "old", hosts: ["127.0.0.1"], ...span });
      writeFileSync(key, old.key);
      writeFileSync(cert, old.cert);
      await withNode(cluster.ctx, requireNode(cluster.topology, id), (redis) =>
        redis.call("CONFIG", "SET", "tls-cert-file", cert),
      );
      await cluster.runtime.fault(master, "kill");
    },
    heal: async () => {
      const { code, err } = await vedetteInline(cluster.dir, "restart", id, "--yes");
      if (code !== 0) throw new Error(`restarting ${id}: ${err}`);
    },
  };
}

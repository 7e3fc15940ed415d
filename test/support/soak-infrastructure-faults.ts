import { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { pollUntil } from "../../src/base/clock.ts";
import { issueCertificate } from "../../src/certificates/certificate-authority.ts";
import { requireNode, withNodeConnection } from "../../src/engine/context.ts";
import { isProxyRoutingToMaster, getProxyWriteAddress } from "../../src/engine/proxy-probe.ts";
import type { NodeId } from "../../src/config/topology.ts";
import { getTlsFiles } from "../../src/config/settings/security-settings.ts";
import { runVedetteInProcess } from "./cli.ts";
import type { LiveCluster } from "./live-cluster.ts";
import type { SoakFault } from "./soak-process-faults.ts";

/**
 * Soak test faults in the supporting infrastructure: the supervisor's files, the proxy's connection slots,
 * and certificates.
 */

const DAY_MS = 86_400_000;
/** More connections than the proxy forwards to one node in the soak test. */
const FLOOD_CONNECTIONS = 250;
const PROXY_RECOVERY_TIMEOUT_MS = 120_000;

/**
 * Returns a random fault that kills the master while a supervisor file is inaccessible, the proxy is full, or
 * a certificate has expired. Only faults that apply to the topology are chosen.
 */
export function createInfrastructureFault(
  cluster: LiveCluster,
  master: NodeId,
  random: () => number,
): SoakFault {
  const { proxy, security } = cluster.topology;
  const faults = [
    createInaccessibleFileFault,
    // With authentication enabled, the proxy closes connections that send nothing, so a client without the
    // password cannot fill it.
    ...(proxy === null || security.auth !== "off" ? [] : [createFullProxyFault]),
    ...(security.tls === null ? [] : [createExpiredCertFault]),
  ];
  const createFault = faults[Math.floor(random() * faults.length)] ?? createInaccessibleFileFault;
  return createFault(cluster, master, random);
}

/** Returns a fault that kills the master while the supervisor can neither read nor write one of its files. */
function createInaccessibleFileFault(cluster: LiveCluster, master: NodeId, random: () => number): SoakFault {
  const { paths } = cluster.runtime;
  const files = [paths.history, paths.positions, paths.desiredState, paths.restartState, paths.logs];
  const file = files[Math.floor(random() * files.length)] ?? paths.history;
  const movedPath = `${file}.away`;
  return {
    description: `killed ${master} while the supervisor was missing ${file.slice(paths.root.length + 1)}`,
    inject: async () => {
      const stats = statSync(file, { throwIfNoEntry: false });
      if (stats !== undefined) renameSync(file, movedPath);
      if (stats?.isDirectory() === true) writeFileSync(file, "");
      else mkdirSync(file);
      await cluster.runtime.control.injectFault(master, "kill");
    },
    heal: async () => {
      rmSync(file, { recursive: true });
      if (statSync(movedPath, { throwIfNoEntry: false }) !== undefined) renameSync(movedPath, file);
    },
  };
}

/**
 * Returns a fault that kills the master while other clients hold all of the proxy's connection slots for it.
 */
function createFullProxyFault(cluster: LiveCluster, master: NodeId): SoakFault {
  const sockets: Socket[] = [];
  return {
    description: `killed ${master} while the proxy was at its connection limit`,
    inject: async () => {
      const { host = "", port = 0 } = getProxyWriteAddress(cluster.ctx) ?? {};
      const fillProxy = async () => {
        // Reopen closed connections. If they fill the node itself, the proxy's health check is refused and
        // the proxy closes all of them.
        for (
          let openCount = sockets.filter((socket) => !socket.destroyed).length;
          openCount < FLOOD_CONNECTIONS;
          openCount++
        )
          sockets.push(
            connect(port, host)
              .on("error", () => {})
              .resume(),
          );
        return !(await isProxyRoutingToMaster(cluster.ctx));
      };
      if (!(await pollUntil(fillProxy, { timeoutMs: 30_000 })))
        throw new Error("the proxy did not reach its connection limit");
      await cluster.runtime.control.injectFault(master, "kill");
    },
    heal: async () => {
      for (const socket of sockets) socket.destroy();
      const reachesMaster = await pollUntil(() => isProxyRoutingToMaster(cluster.ctx), {
        timeoutMs: PROXY_RECOVERY_TIMEOUT_MS,
      });
      if (!reachesMaster)
        throw new Error(`the proxy is not routing connections to the master\n${cluster.collectLogs()}`);
    },
  };
}

/**
 * Returns a fault that kills the master while a replica presents an expired certificate. Healing restarts the
 * replica, as the finding recommends.
 */
function createExpiredCertFault(cluster: LiveCluster, master: NodeId): SoakFault {
  const id = cluster.listDataNodeIds().find((each) => each !== master) ?? "";
  const { tls } = cluster.topology.security;
  return {
    description: `killed ${master} while the certificate of ${id} was expired`,
    inject: async () => {
      if (tls === null) return;
      const { ca, cert, key } = getTlsFiles(tls, id);
      const caKeyPair = {
        cert: readFileSync(ca, "utf8"),
        key: readFileSync(join(tls.dir, "ca.key"), "utf8"),
      };
      const now = Date.now();
      const validity = { notBefore: now - 2 * DAY_MS, notAfter: now - DAY_MS };
      const expired = await issueCertificate(caKeyPair, { name: "old", hosts: ["127.0.0.1"], ...validity });
      writeFileSync(key, expired.key);
      writeFileSync(cert, expired.cert);
      await withNodeConnection(cluster.ctx, requireNode(cluster.topology, id), (redis) =>
        redis.call("CONFIG", "SET", "tls-cert-file", cert),
      );
      await cluster.runtime.control.injectFault(master, "kill");
    },
    heal: async () => {
      const { code, err } = await runVedetteInProcess(cluster.dir, "restart", id, "--yes");
      if (code !== 0) throw new Error(`restarting ${id}: ${err}`);
    },
  };
}

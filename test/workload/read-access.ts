import type { Context } from "../../src/engine/context.ts";
import type { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { runScriptOnHost } from "../support/hosts/test-hosts.ts";
import type { ClusterAccess } from "./cluster-access.ts";

/** Returns the access to a local cluster that has ACL users. The credentials do not follow a rotation. */
export function getLocalAccess(ctx: Context): ClusterAccess {
  const { name, redis, sentinel } = ctx.topology;
  return {
    name,
    dataNodes: redis.nodes,
    sentinels: sentinel.nodes,
    confirmingReplicas: Math.floor(redis.nodes.length / 2),
    getCredentials: (user) => ctx.getAccess(user),
  };
}

/** Reads the access to a running cluster on hosts that has TLS and ACL users. Throws if its first host does not answer. */
export async function readHostsAccess(workstation: HostsCluster): Promise<ClusterAccess> {
  type Entry = { node: string; host: string; port: number };
  const { out } = await workstation.run("status", "--json");
  const { nodes, sentinels } = JSON.parse(out) as Record<"nodes" | "sentinels", Entry[]>;
  const toServer = ({ node, host, port }: Entry) => ({ id: node, host, port });
  const { stateDir } = workstation.topology;
  const read = (path: string) => runScriptOnHost(workstation.firstHost, `cat ${stateDir}/${path}`);
  const tls = { ca: await read("tls/ca.crt") };
  const credentials = {
    application: { username: "app", password: await read("secrets/app"), tls },
    operator: { username: "operator", password: await read("secrets/operator"), tls },
  };
  return {
    name: workstation.name,
    dataNodes: nodes.map(toServer),
    sentinels: sentinels.map(toServer),
    confirmingReplicas: Math.floor(nodes.length / 2),
    getCredentials: (user) => credentials[user],
  };
}

import { advise, setting, type Advice } from "../../base/remedy.ts";
import { AUX_SERVICE_KINDS } from "../aux-services.ts";
import { isWildcardAddress } from "../names-and-addresses.ts";
import { getHostNodeId, HOST_NAME_PATTERN, type ClusterHost } from "../settings/host-settings.ts";
import { listAllNodes } from "../topology.ts";
import { listAuxListeners } from "./aux-service-rules.ts";
import { getNodeSettingKey, type ValidationRule } from "./validation-rule.ts";

/** With fewer hosts, the loss of one leaves no majority of the Sentinels. */
const MIN_HOSTS = 3;

/** Matches a data node's ID that looks like the ID of a Sentinel or an auxiliary service. */
const RESERVED_NODE_ID = new RegExp(`^redis-(?:sentinel|${AUX_SERVICE_KINDS.join("|")})(?:-|$)`);

const GLOB_CHARACTER = /[*?[\\]/;

/** Reports an error if the file lists hosts but selects another runtime, which would ignore them. */
export const checkHostsAreUsed: ValidationRule = ({ runtime }, { problems }) => {
  if (!["hosts", "runtime"].every((key) => problems.positions.keys.has(key))) return;
  if (problems.positions.values.has("hosts"))
    problems.error("runtime", "conflicts with hosts", {
      found: runtime,
      hint: "remove runtime to use the hosts, or remove hosts",
    });
};

/** Reports an error unless the hosts can survive the loss of one of them. */
export const checkHostCount: ValidationRule = ({ hosts }, { problems }) => {
  if (problems.hasError("hosts")) return;
  if (hosts.length === 0)
    problems.error("runtime", "requires the key hosts", {
      hint: "add hosts: [HOST, HOST, HOST]; see docs/guides/hosts.md",
    });
  else if (hosts.length < MIN_HOSTS)
    problems.error("hosts", `must list at least ${MIN_HOSTS} hosts, because a failover needs a majority`, {
      found: hosts.length,
      hint: "add a host; with witness: true, it runs only a Sentinel and can be small",
    });
  else if (hosts.filter(({ witness }) => !witness).length < 2)
    problems.error("hosts", "must have at least 2 hosts that are not witnesses, for a master and a replica", {
      hint: "remove witness: true from a host",
    });
};

/** Reports an error for each host whose name is invalid, or would give two processes the same name. */
export const checkHostNames: ValidationRule = ({ hosts }, { problems }) => {
  for (const [index, { name, witness }] of hosts.entries()) {
    const nodeId = getHostNodeId("redis", name);
    const twin = hosts.slice(0, index).find((other) => getHostNodeId("redis", other.name) === nodeId);
    const report = (message: string) =>
      problems.error(`hosts[${index}]`, message, {
        found: name,
        hint: "set another name, as in { ssh: DESTINATION, name: db1 }",
      });
    if (!HOST_NAME_PATTERN.test(name))
      report("needs a name of at most 40 lowercase letters, digits and dashes");
    else if (twin?.name === name) report("has the same name as an earlier host");
    else if (twin !== undefined) report(`gives its nodes the same names as host ${twin.name}`);
    else if (!witness && RESERVED_NODE_ID.test(nodeId))
      report(`names its data node ${nodeId}, which is reserved for a Sentinel or an auxiliary service`);
  }
};

/** Reports an error for a wildcard or duplicate `address`. `vedette up` checks the addresses that it detects. */
export const checkHostAddresses: ValidationRule = ({ hosts }, { problems }) => {
  const byAddress = new Map<string, ClusterHost>();
  for (const [index, host] of hosts.entries()) {
    const key = `hosts[${index}].address`;
    if (!problems.positions.keys.has(key)) continue;
    const found = host.address;
    const twin = byAddress.get(found);
    byAddress.set(found, host);
    if (isWildcardAddress(found))
      problems.error(key, "is a wildcard address, which other hosts and clients cannot connect to", {
        found,
        hint: "use an address of the host, and put the wildcard in bind",
      });
    else if (twin !== undefined) problems.error(key, `is also the address of host ${twin.name}`, { found });
  }
};

const PASSWORD_HINT = advise`Vedette generates the passwords, or copies ${setting("security.passwordFile")} to the hosts`;

/** The keys that `hosts` replaces or that cannot work on a host, each with a hint about the alternative. */
const INAPPLICABLE_KEYS: Record<string, Advice> = {
  bind: "set bind in each entry of hosts",
  announce: "set address in each entry of hosts",
  "redis.replicas": "each host that is not a witness runs one data node",
  "sentinel.count": "each host runs one Sentinel",
  "security.passwordEnv": PASSWORD_HINT,
  "security.passwordCommand": PASSWORD_HINT,
};

/** Reports an error for each key that has no meaning with `hosts`, instead of ignoring it. */
export const checkNoSingleHostSettings: ValidationRule = (topology, { problems }) => {
  const perNodeKeys = listAllNodes(topology).flatMap((node) =>
    ["bind", "announce"].map(
      (setting) => [getNodeSettingKey(node, setting), INAPPLICABLE_KEYS[setting]] as const,
    ),
  );
  for (const [key, alternative] of [...Object.entries(INAPPLICABLE_KEYS), ...perNodeKeys])
    if (problems.positions.keys.has(key))
      problems.error(key, "does not apply with hosts", {
        atKey: true,
        hint: advise`remove it: ${alternative ?? ""}`,
      });
};

/** Reports an error if the agent's port is out of range, or if another process of the cluster uses it. */
export const checkAgentPort: ValidationRule = (topology, { problems }) => {
  const { agentPort: found, redis } = topology;
  const key = problems.positions.keys.has("agentPort") ? "agentPort" : "redis.port";
  const other =
    listAllNodes(topology).find(({ port }) => port === found)?.id ??
    listAuxListeners(topology, redis.nodes[0].hostName).find(({ port }) => port === found)?.service;
  const details = { found, hint: "set agentPort to a free port" };
  if (found > 65_535) problems.error(key, "gives the agent a port above the maximum of 65535", details);
  else if (other !== undefined) problems.error(key, `gives the agent the same port as ${other}`, details);
};

/**
 * Reports an error for a glob character in a state or data directory. The removal of a host passes these paths to
 * `find -path`, which would then not match the data that it must keep.
 */
export const checkNoGlobInHostPaths: ValidationRule = ({ stateDir, redis }, { problems }) => {
  const report = (key: string, found: string) =>
    problems.error(key, "must not contain *, ?, [ or a backslash", { found, hint: "use another directory" });
  if (GLOB_CHARACTER.test(stateDir)) return report("stateDir", stateDir);
  const node = redis.nodes.find(({ dataDir }) => GLOB_CHARACTER.test(dataDir));
  if (node === undefined) return;
  const nodeKey = getNodeSettingKey(node, "dataDir");
  report(problems.positions.keys.has(nodeKey) ? nodeKey : "redis.dataDir", node.dataDir);
};

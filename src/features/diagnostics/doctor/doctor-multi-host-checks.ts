import { advise, shell, vedette } from "../../../base/remedy.ts";
import type { InspectedHost } from "../../../cluster/status/diagnostic-data.ts";
import { formatHostNames } from "../../../cluster/status/host-status.ts";
import { createDoctorFinding, type DoctorContext, type DoctorFinding } from "./diagnosis.ts";
import { getHostTargetName } from "../../../render/systemd/host-layout.ts";

/** The checks that apply only if the cluster has `hosts`. */
export function diagnoseClusterHosts(ctx: DoctorContext): DoctorFinding[] {
  const { hosts = [] } = ctx.diagnostics;
  return [
    checkHostsMatch(hosts, "run different builds of Vedette", ({ build }) => build),
    checkHostsMatch(hosts, "use different copies of vedette.yaml", ({ configHash }) => `hash ${configHash}`),
    ...hosts.map((host) => checkStartsAtBoot(ctx, host)),
  ].filter((each) => each !== null);
}

/**
 * Runs a check of a host's memory or kernel once for each host that has a data node, with only that host's nodes.
 * Identical findings become one that names all their hosts. Without `hosts`, runs the check once.
 */
export function checkEachHost(
  ctx: DoctorContext,
  check: (ctx: DoctorContext) => DoctorFinding | null,
): DoctorFinding[] {
  const { hosts } = ctx.diagnostics;
  if (hosts === undefined) return [check(ctx)].filter((each) => each !== null);
  const results = hosts.flatMap((host) => {
    if (!ctx.topology.redis.nodes.some(({ hostName }) => hostName === host.name)) return [];
    const nodes = ctx.nodes.filter(({ node }) => node.hostName === host.name);
    const finding = check({ ...ctx, nodes, diagnostics: { ...ctx.diagnostics, host } });
    return finding === null ? [] : { name: host.name, finding };
  });
  const groups = Map.groupBy(
    results,
    ({ finding }) => `${finding.severity} ${finding.message} ${finding.action}`,
  );
  return [...groups.values()].flatMap((group) => {
    const finding = group[0]?.finding;
    if (finding === undefined) return [];
    const names = group.map(({ name }) => name);
    return {
      ...finding,
      message: `on ${formatHostNames(names)}: ${finding.message}`,
      evidence: { hosts: names.join(","), ...(group.length === 1 && finding.evidence) },
    };
  });
}

function checkHostsMatch(
  hosts: readonly InspectedHost[],
  difference: string,
  getValue: (host: InspectedHost) => string,
): DoctorFinding | null {
  const groups = [...Map.groupBy(hosts, getValue)];
  if (groups.length < 2) return null;
  const values = groups.map(
    ([value, group]) => `${value} on ${formatHostNames(group.map(({ name }) => name))}`,
  );
  return createDoctorFinding("HOSTS_DIFFER", "warning", null, {
    message: `the hosts ${difference}: ${values.join("; ")}`,
    action: advise`run ${vedette`up`} from a workstation`,
  });
}

function checkStartsAtBoot(
  { topology }: DoctorContext,
  { name, bootState }: InspectedHost,
): DoctorFinding | null {
  if (bootState === null || bootState === "enabled") return null;
  const target = getHostTargetName(topology.name);
  return createDoctorFinding("UNITS_DISABLED", "warning", null, {
    message: `${target} is ${bootState} on host ${name}`,
    action: advise`on host ${name}, run ${bootState === "masked" ? shell`sudo systemctl unmask ${target} && sudo systemctl enable ${target}` : shell`sudo systemctl enable ${target}`}`,
  });
}

import { ALERTS, ALERT_NAMES, type AlertDefault } from "../alerts.ts";
import { allNodes, type Topology } from "../model.ts";
import { watchers } from "../companions.ts";
import { CONSOLE, isPrivate } from "../console.ts";
import { PROXY, proxyPorts } from "../proxy.ts";
import { formatDuration } from "../units.ts";
import type { Report, Rule } from "./rule.ts";
import { bindAddress, isLoopback } from "../names.ts";

/** Companions: the proxy, the console and what watches fit beside the cluster, and let no strangers in. */

interface Listener {
  who: string;
  port: number;
  key: string;
}

function listeners(topology: Topology): Listener[] {
  const { monitoring, console: page } = topology;
  const leading = [
    ...proxyPorts(topology).map(({ key, port }) => ({ who: PROXY, port, key })),
    ...(page === null ? [] : [{ who: CONSOLE, port: page.port, key: "console.port" }]),
  ];
  if (monitoring === null) return leading;
  const watching = watchers(topology).map(({ id, kind, port }) => ({
    who: id,
    port,
    key: kind === "exporter" ? "monitoring.exporters.port" : `monitoring.${kind}.port`,
  }));
  return [
    ...leading,
    ...watching,
    { who: "Vedette's supervisor (steward)", port: monitoring.stewardPort, key: "monitoring.steward.port" },
  ];
}

export function companionPortsAreFree(topology: Topology, { problems, once }: Report): void {
  if (["monitoring", "proxy", "console"].some((key) => problems.isBroken(key))) return;
  const taken = new Map(allNodes(topology).map(({ id, port }) => [port, id]));
  for (const { who, port, key } of listeners(topology)) {
    const other = taken.get(port);
    taken.set(port, who);
    if (port > 65_535) {
      once.error(key, `leaves no port for ${who}: ports end at 65535`, { found: port });
    } else if (other !== undefined) {
      once.error(key, `${who} and ${other} have the same port`, {
        found: port,
        hint: "give one of them another port, or switch one off",
      });
    }
  }
}

/** A rate needs two samples, and one may be missing; an exporter needs some milliseconds of a processor for each. */
const SCRAPE_MS = { least: 250, most: 60_000 };
/** Prometheus counts nanoseconds in 63 bits, and ends at its start with more. */
const LONGEST_RETENTION_MS = 3650 * 86_400_000;

export function spansFitPrometheus({ monitoring }: Topology, { problems }: Report): void {
  const prometheus = monitoring?.prometheus ?? null;
  if (prometheus === null) return;
  const { scrapeMs, retentionMs } = prometheus;
  if (scrapeMs > SCRAPE_MS.most || scrapeMs < SCRAPE_MS.least)
    problems.error("monitoring.prometheus.scrapeInterval", "must be from 250ms to 1m", {
      found: formatDuration(scrapeMs),
      hint: "the rules look at spans of five minutes",
    });
  if (retentionMs > LONGEST_RETENTION_MS)
    problems.error("monitoring.prometheus.retention", "must be at most 3650d", {
      found: formatDuration(retentionMs),
    });
}

export function alertmanagerTellsSomebody({ monitoring }: Topology, { problems }: Report): void {
  const given = monitoring?.alertmanager;
  if (
    given == null ||
    [given.webhook, given.webhookFile, given.email, given.slack].some((each) => each !== null)
  )
    return;
  problems.error("monitoring.alertmanager", "has nobody to tell", {
    hint: "give it a webhook, an email or a slack, or leave it out",
  });
}

export function alertsNeedPrometheus({ monitoring, runtime }: Topology, { problems }: Report): void {
  if (monitoring === null || monitoring.prometheus !== null || runtime === "kubernetes") return;
  for (const part of ["alertmanager", "grafana"] as const) {
    const key = `monitoring.${part}`;
    if (monitoring[part] === null || !problems.places.keys.has(key)) continue;
    problems.error(key, "needs Prometheus, which is off", { hint: "set monitoring.prometheus: on" });
  }
}

export function thresholdsHaveAMeaning({ monitoring }: Topology, { problems }: Report): void {
  for (const name of ALERT_NAMES) {
    const key = `monitoring.alerts.${name}.threshold`;
    if (!problems.places.keys.has(key)) continue;
    const { threshold, share }: AlertDefault = ALERTS[name];
    const given = monitoring?.alerts[name]?.threshold ?? 0;
    if (threshold === null)
      problems.error(key, "has no meaning: this alert compares nothing", { hint: "leave it out" });
    else if (share === true && given > 1)
      problems.error(key, "must be a share from 0 to 1", { found: given, hint: "80 % is 0.8" });
  }
}

/** Nodes take the proxy's connections for those of this machine, whoever is behind them. */
export const proxiedStrangersMustAuthenticate: Rule = ({ proxy, security }, { problems }) => {
  if (proxy === null || security.auth !== "off" || problems.isBroken("security")) return;
  const open = proxy.bind.find((address) => !isLoopback(bindAddress(address)));
  if (open === undefined) return;
  problems.error("proxy.bind", "lets other machines in without a password", {
    found: open,
    hint: "set security: on, or bind 127.0.0.1",
  });
};

/** A demoted master is found by the checks: while none is made, its clients stay with it. */
export const checksAreFrequent: Rule = ({ proxy }, { problems }) => {
  if (proxy === null || (proxy.checkMs >= 50 && proxy.checkMs <= 10_000)) return;
  problems.error("proxy.check", "must be from 50ms to 10s", { found: formatDuration(proxy.checkMs) });
};

/** A password goes over that way, and then orders. */
export const strangersSpeakTlsToTheConsole: Rule = ({ console: page, security }, { problems }) => {
  if (page === null || isPrivate(page) || security.tls !== null || problems.isBroken("security")) return;
  problems.error("console.bind", "would have passwords read on their way", {
    found: page.bind,
    hint: "set security: on, or bind 127.0.0.1 and come by ssh -L",
  });
};

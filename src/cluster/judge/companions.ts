import { companions, urlOf } from "../../topology/companions.ts";
import type { Topology } from "../../topology/model.ts";
import { finding, type Finding } from "../finding.ts";
import type { CompanionSeen, Snapshot, StewardSeen } from "../snapshot.ts";
import { listed, type View } from "../view.ts";
import { because } from "./cure.ts";
import { keepsEnding, ofCompanion } from "./absence.ts";
import { waysOf } from "../../topology/monitoring.ts";

/**
 * A companion that watches the cluster and does not run. It harms nobody now: nobody would be told of what does. A proxy is another
 * matter: its clients reach nothing.
 */
export function judgeCompanions({ topology, snapshot }: View): Finding[] {
  const away = snapshot.companions.filter((each) => each.state === "stopped");
  const stopped = away.filter(({ kind }) => kind !== "proxy");
  const wanted = stopped.filter((each) => each.wanted && each.missing === null);
  return [
    ...away.filter(({ kind }) => kind === "proxy").flatMap((each) => proxy(snapshot, each)),
    ...snapshot.companions.map((each) => moved(topology, each)),
    unserved(snapshot.steward),
    ...wanted.filter((each) => each.blocked === null).map((each) => down(snapshot, each)),
    ...byReason(wanted, "blocked").map(([why, all]) => blocked(why, all)),
    // Grafana is for those who have it: `up` and `status` say in a word that it is not installed.
    ...byReason(
      stopped.filter(({ kind }) => kind !== "grafana"),
      "missing",
    ).map(([why, all]) => missing(why, all)),
  ].filter((each) => each !== null);
}

/** At its port Prometheus may find the steward of another cluster, and take its figures for ours. */
function unserved({ running, unserved: why }: StewardSeen): Finding | null {
  if (!running || why == null) return null;
  return finding("COMPANION_BLOCKED", "warning", null, {
    message: `Prometheus cannot ask the steward: ${why}`,
    action: "set monitoring.steward.port to another and type vedette up",
  });
}

/** A client that goes where the topology has the companion finds nobody, or a stranger who takes what he is given. */
function moved(topology: Topology, seen: CompanionSeen): Finding | null {
  const { node, kind, state, url } = seen;
  const companion = companions(topology).find(({ id }) => id === node);
  const wanted = companion === undefined ? url : urlOf(topology, companion);
  if (state === "stopped" || url === wanted) return null;
  return {
    ...ofCompanion(seen),
    node,
    message: `${node} is still at ${url}, and not at ${wanted}${kind === "proxy" ? ": clients that go there reach nothing of ours" : ""}`,
    action: "vedette up, which says what is in the way if it stays there",
  };
}

/** Those that one reason keeps from running make one finding. */
function byReason(
  all: readonly CompanionSeen[],
  key: "missing" | "blocked",
): [why: string, all: CompanionSeen[]][] {
  const reasons = new Set(all.flatMap((each) => each[key] ?? []));
  return [...reasons].map((why) => [why, all.filter((each) => each[key] === why)]);
}

function down(snapshot: Snapshot, seen: CompanionSeen): Finding {
  const { node, reason, gaveUp } = seen;
  return finding("COMPANION_DOWN", "warning", node, {
    message: gaveUp ? keepsEnding(seen, snapshot) : `${node} is not running${because(reason)}`,
    action: gaveUp ? `fix what it says (vedette logs ${node} has more), then vedette up` : "vedette up",
  });
}

function proxy(snapshot: Snapshot, seen: CompanionSeen): Finding[] {
  const { node, url, missing: lacks, blocked: taken, wanted } = seen;
  const harm = `clients that go to ${url} reach nothing`;
  const common = { severity: "error", node } as const;
  if (lacks !== null) {
    const action = "install it and type vedette up, or set proxy: off";
    return [{ ...common, code: "PROXY_MISSING", message: `${node} cannot run: ${lacks}; ${harm}`, action }];
  }
  if (!wanted) return [];
  if (taken !== null) {
    const action = "give it others (proxy.bind, proxy.writePort, proxy.readPort) and type vedette up";
    return [{ ...common, code: "PROXY_DOWN", message: `${node} cannot run: ${taken}; ${harm}`, action }];
  }
  const found = down(snapshot, seen);
  return [{ ...found, ...common, code: "PROXY_DOWN", message: `${found.message}; ${harm}` }];
}

function blocked(why: string, all: readonly CompanionSeen[]): Finding {
  const pages = all.filter(({ kind }) => kind === "console");
  const watching = all.filter(({ kind }) => kind !== "console");
  const keys = new Set([
    ...pages.map(() => "console.port"),
    ...watching.map(({ kind }) => `monitoring.${kind === "exporter" ? "exporters" : kind}.port`),
  ]);
  const off = [
    ...(pages.length > 0 ? ["console: off"] : []),
    ...(watching.length > 0 ? ["monitoring: off"] : []),
  ];
  // Without the page nobody is harmed, and nobody would be told less.
  const severity = watching.length === 0 ? "info" : "warning";
  return finding("COMPANION_BLOCKED", severity, only(all), {
    message: `${named(all)} cannot run: ${why}`,
    action: `set ${listed([...keys])} to ${keys.size === 1 ? "another" : "others"} and type vedette up, or set ${listed(off)}`,
  });
}

function missing(why: string, all: readonly CompanionSeen[]): Finding {
  const off = all[0]?.kind === "alertmanager" ? ".alertmanager" : "";
  return finding("COMPANION_MISSING", "info", only(all), {
    message: `${named(all)} cannot run: ${why}`,
    action: `install it and type vedette up, or set monitoring${off}: off`,
  });
}

function only([first, ...others]: readonly CompanionSeen[]): string | null {
  return others.length > 0 ? null : (first?.node ?? null);
}

/** `7 exporters and redis-prometheus` */
function named(all: readonly CompanionSeen[]): string {
  const exporters = all.filter(({ kind }) => kind === "exporter");
  const others = all.filter(({ kind }) => kind !== "exporter").map(({ node }) => node);
  return listed([
    ...(exporters.length > 3 ? [`${exporters.length} exporters`] : exporters.map(({ node }) => node)),
    ...others,
  ]);
}

/** Alerts that nobody gets: everything that watches runs, and is of no use. */
export function judgeDeliveries({ topology, snapshot: { undelivered } }: View): Finding | null {
  const settings = topology.monitoring?.alertmanager ?? null;
  if (settings === null || !undelivered) return null;
  const ways = waysOf(settings);
  const closed = ways.flatMap(({ id, name }) => {
    const found = undelivered.ways.find((each) => each.id === id);
    return found === undefined
      ? []
      : [`${name}: ${found.why ?? "vedette logs redis-alertmanager tells why"}`];
  });
  if (closed.length === 0) return null;
  const whom = closed.length === ways.length ? "reach nobody" : "do not reach all who are to get them";
  return finding("ALERTS_UNDELIVERED", "warning", null, {
    message: `alerts ${whom}: ${closed.join("; ")}`,
    action:
      "correct monitoring.alertmanager in vedette.yaml, type vedette up, and try it: vedette alerts --test",
  });
}

import type { CompanionSeen, Snapshot } from "../../cluster/snapshot.ts";
import type { CompanionKind } from "../../topology/companions.ts";
import { ALERTMANAGER_USER } from "../../render/alertmanager.ts";
import type { Colours } from "./colours.ts";

/** One line each about what leads clients, where the page for the browser is, and what watches the cluster, as far as there is such a thing. */
export function companionLines({ companions }: Snapshot, colours: Colours): string[] {
  const proxies = companions.filter(({ kind }) => kind === "proxy");
  return [
    ...proxies.map((each) => (isUp(each) ? `proxy: the master at ${each.url}` : placeOf(each, colours))),
    ...companions.filter(({ kind }) => kind === "console").map((each) => placeOf(each, colours)),
    ...monitoringLines(companions, colours),
  ];
}

function monitoringLines(companions: readonly CompanionSeen[], colours: Colours): string[] {
  const watching = companions.filter(({ kind }) => kind !== "proxy" && kind !== "console");
  if (watching.length === 0) return [];
  const exporters = watching.filter(({ kind }) => kind === "exporter");
  const up = exporters.filter(isUp).length;
  const count = `${up} of ${exporters.length} exporters`;
  const others = watching.filter(({ kind }) => kind !== "exporter").map((each) => placeOf(each, colours));
  return [`monitoring: ${[up < exporters.length ? colours.yellow(count) : count, ...others].join(", ")}`];
}

/** Where the passwords are with which people look. */
export type PasswordFiles = Partial<Record<"grafana" | "alertmanager", string>>;

/** Where people look, for the end of `up`; what cannot run here says so. */
export function monitoringAddresses(
  { companions, steward }: Pick<Snapshot, "companions" | "steward">,
  passwords: PasswordFiles,
): string[] {
  const others = companions.filter(({ kind }) => kind !== "exporter");
  const absent = others.filter((each) => (each.missing ?? each.blocked) !== null);
  const blocked = companions.find(({ kind, blocked: why }) => kind === "exporter" && why !== null)?.blocked;
  const password = (kind: keyof PasswordFiles) =>
    passwords[kind] == null ? "" : `, password in ${passwords[kind]}`;
  return [
    ...others.filter(isUp).map((each) => {
      const notes: Partial<Record<CompanionKind, string>> = {
        grafana: `  (user admin${password("grafana")})`,
        alertmanager: `  (user ${ALERTMANAGER_USER}${password("alertmanager")})`,
        proxy: "  (always the master)",
      };
      const how = notes[each.kind] ?? "";
      return `  ${each.kind.padEnd(13)}${each.url}${how}`;
    }),
    ...(steward.unserved == null ? [] : [`  ${"steward".padEnd(13)}${steward.unserved}`]),
    ...(blocked == null ? [] : [`  ${"exporters".padEnd(13)}not started: ${blocked}`]),
    ...absent.map((each) => `  ${each.kind.padEnd(13)}not started: ${each.missing ?? each.blocked}`),
  ];
}

function isUp({ state }: CompanionSeen): boolean {
  return state === "running";
}

function placeOf(companion: CompanionSeen, colours: Colours): string {
  const { kind, url, missing } = companion;
  if (isUp(companion)) return `${kind} ${url}`;
  return missing === null ? `${kind} ${colours.yellow("down")}` : `${kind} ${colours.dim("not installed")}`;
}

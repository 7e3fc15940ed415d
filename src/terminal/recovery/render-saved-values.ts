import { formatAdvice } from "../../base/program-name.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette, type Advice } from "../../base/remedy.ts";
import { formatBytes, formatUtcTime } from "../../base/units.ts";
import { alignRight, renderTable } from "../table.ts";
import type { SavedValues } from "../../data/keys/replaced-values.ts";
import type { CopyStop } from "../../data/keys/pace-copy.ts";

export const STOP_ADVICE: Record<CopyStop["cause"], Advice> = {
  memory: advise`raise ${setting("redis.config.maxmemory")} in ${CONFIG_FILE} and run ${APPLY_CONFIG}, or delete other keys; then run the command again`,
  failover: advise`run the command again when ${vedette`status`} shows a master`,
  interrupted: "run the command again",
  error: advise`fix the cause (see ${vedette`status`}), then run the command again`,
};

/** Renders how to get back the values that a command has replaced. */
export function renderSavedValues(saved: SavedValues | null): string[] {
  if (saved === null) return [];
  const command = formatAdvice(vedette`restore ${saved.id} --keys ${"*"} --overwrite`);
  return [
    `the previous values are saved until ${formatUtcTime(Date.parse(saved.expiresAt))}; to get them back in place of any later writes to those keys, run ${command}`,
  ];
}

/** Renders the section of `vedette backup list` about saved values. Returns an empty string if there are none. */
export function renderSavedValuesSection(entries: readonly SavedValues[]): string {
  const rows = entries.map(({ id, keys, bytes, expiresAt, cause }) => [
    id,
    String(keys),
    formatBytes(bytes),
    formatUtcTime(Date.parse(expiresAt)),
    cause,
  ]);
  const headers = ["SAVED VALUES", alignRight("KEYS"), alignRight("SIZE"), "EXPIRES", "REPLACED BY"];
  return rows.length === 0 ? "" : `\n\n${renderTable(headers, rows).join("\n")}`;
}

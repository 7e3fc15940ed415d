import { createRefusalError, tryOrNull } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import type { Topology } from "../config/topology.ts";
import { readStateRecord } from "../runtimes/control-plane/file-store.ts";
import { STANDBY_RECORD } from "../state/standby-records.ts";

/** The commands that need no master, and change neither the data nor the backup store. A new command is refused until it is listed. */
export const STANDBY_COMMANDS: readonly string[] = [
  ["up", "down", "clean", "promote", "service install", "service uninstall", "certs show", "certs renew"],
  ["status", "health", "console", "doctor", "info", "top", "slowlog", "logs", "history", "support-bundle"],
  ["alerts", "acknowledge", "dismiss", "acl", "connect", "connect-info"],
  ["backup list", "backup show", "backup verify", "backup download", "test-restore"],
].flat();

/** Throws if the cluster is a standby, and the command makes no sense there. A damaged record is left to the command. */
export function assertRunsOnStandby(command: string, { name, stateDir }: Topology): void {
  const record = tryOrNull(() => readStateRecord(stateDir, STANDBY_RECORD));
  if (record === null || record.phase === "promoted" || STANDBY_COMMANDS.includes(command)) return;
  const other =
    command === "restore"
      ? advise`to read one of its safety copies, run ${vedette`restore COPY --inspect`}`
      : advise`to restart or upgrade the standby, run ${vedette`down`} and ${vedette`up`}`;
  throw createRefusalError(
    `running ${command}: ${name} is a standby of ${record.source}, so it has no master and does not change its data or the backup store`,
    advise`run the command at the source, or ${vedette`promote`} first; ${other}`,
  );
}

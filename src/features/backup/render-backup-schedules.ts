import { formatUnitCommand } from "../lifecycle/systemd-unit.ts";
import type { Topology } from "../../config/topology.ts";

const NIGHTLY_CRON = "0 2 * * *";

/**
 * Renders a crontab line and systemd units that run backups, for users who prefer those to the supervisor's
 * scheduler.
 */
export function renderBackupCronAndSystemdUnits(
  topology: Topology,
  nodePath: string,
  cliPath: string,
): string {
  const { baseDir, backup, name, file } = topology;
  const fileArgs = file === null ? [] : ["-f", file];
  const toShellCommand = (...command: string[]) =>
    [nodePath, cliPath, ...fileArgs, ...command].map(quoteForShell).join(" ");
  const toUnitCommand = (...command: string[]) =>
    formatUnitCommand(nodePath, cliPath, ...fileArgs, ...command);
  const prune = toShellCommand("backup", "prune", "--apply", "--yes");
  const nightly = `cd ${quoteForShell(baseDir)} && ${toShellCommand("backup")} && ${prune}`;
  return [
    "# For crontab -e. Percent signs must be escaped, because cron treats them as the end of the command.",
    `${backup.schedule ?? NIGHTLY_CRON} ${nightly.replaceAll("%", "\\%")}`,
    "",
    `# For systemd: /etc/systemd/system/vedette-${name}-backup.service`,
    "[Unit]",
    `Description=Vedette backup of cluster ${name}`,
    "[Service]",
    "Type=oneshot",
    `WorkingDirectory=${baseDir.replaceAll("%", "%%")}`,
    `ExecStart=${toUnitCommand("backup")}`,
    `ExecStart=${toUnitCommand("backup", "prune", "--apply", "--yes")}`,
    "",
    `# /etc/systemd/system/vedette-${name}-backup.timer; then run: systemctl enable --now vedette-${name}-backup.timer`,
    "[Unit]",
    `Description=Scheduled Vedette backups of cluster ${name}`,
    "[Timer]",
    ...((backup.schedule ?? NIGHTLY_CRON) === NIGHTLY_CRON
      ? []
      : [
          `# Runs nightly. backup.schedule ("${backup.schedule}") was not converted to systemd syntax; see man systemd.time.`,
        ]),
    "OnCalendar=*-*-* 02:00:00",
    "Persistent=true",
    "[Install]",
    "WantedBy=timers.target",
    "",
  ].join("\n");
}

function quoteForShell(word: string): string {
  return /^[\w./:=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

import { unitCommand } from "../../render/systemd-unit.ts";
import type { Topology } from "../../topology/model.ts";

const NIGHTLY = "0 2 * * *";

/** For those who rather have cron or systemd make backups than the steward: lines to copy. */
export function printSchedules(topology: Topology, node: string, vedette: string): string {
  const { baseDir, backup, name, file } = topology;
  const where = file === null ? [] : ["-f", file];
  const inShell = (...command: string[]) =>
    [node, vedette, ...where, ...command].map(quoteForShell).join(" ");
  const inUnit = (...command: string[]) => unitCommand(node, vedette, ...where, ...command);
  const prune = inShell("backup", "prune", "--apply", "--yes");
  const nightly = `cd ${quoteForShell(baseDir)} && ${inShell("backup")} && ${prune}`;
  return [
    "# For crontab -e. In cron a percent sign is the end of a command, unless it is escaped.",
    `${backup.schedule ?? NIGHTLY} ${nightly.replaceAll("%", "\\%")}`,
    "",
    `# For systemd: /etc/systemd/system/vedette-${name}-backup.service`,
    "[Unit]",
    `Description=Backup of the cluster ${name} (vedette)`,
    "[Service]",
    "Type=oneshot",
    `WorkingDirectory=${baseDir.replaceAll("%", "%%")}`,
    `ExecStart=${inUnit("backup")}`,
    `ExecStart=${inUnit("backup", "prune", "--apply", "--yes")}`,
    "",
    `# /etc/systemd/system/vedette-${name}-backup.timer; then: systemctl enable --now vedette-${name}-backup.timer`,
    "[Unit]",
    `Description=Backups of the cluster ${name} (vedette)`,
    "[Timer]",
    ...((backup.schedule ?? NIGHTLY) === NIGHTLY
      ? []
      : [
          `# Each night, not "${backup.schedule}" of backup.schedule: systemd writes times in another way (man systemd.time).`,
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

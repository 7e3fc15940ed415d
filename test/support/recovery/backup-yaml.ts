/**
 * Turns off the default backup schedule in a test's `vedette.yaml`, so that no backup starts in the background. Leaves a file
 * alone that sets `schedule`, or that asks for the defaults with `backup: {}`.
 */
export function withoutDefaultBackups(text: string): string {
  if (/\bschedule"?:|^backup: \{\}/m.test(text)) return text;
  if (!/^backup:/m.test(text)) return `${text.trimEnd()}\nbackup: { schedule: off }\n`;
  return text
    .replace(/^backup: \{/m, "backup: { schedule: off, ")
    .replace(/^backup:\n( +)/m, "backup:\n$1schedule: off\n$1");
}

/** Replaces the one-line `backup` section of a test's `vedette.yaml` with `line`. */
export function withBackupLine(text: string, line: string): string {
  return withoutDefaultBackups(`${text.replace(/^backup: .*\n/m, "")}${line.trimEnd()}\n`);
}

import { formatHostNames } from "./host-status.ts";

/** Returns a warning for each group of hosts that unattended-upgrades may reboot in the same hour. */
export function listAutomaticRebootWarnings(
  hosts: readonly { name: string; facts: { automaticRebootTime: string | null } }[],
): string[] {
  const namesByTime = new Map<string, string[]>();
  for (const { name, facts } of hosts) {
    if (facts.automaticRebootTime === null) continue;
    // `now` and `+MINUTES` follow the upgrade, which apt starts between 6:00 and 7:00.
    const hour = /^(\d\d?):\d\d$/.exec(facts.automaticRebootTime)?.[1];
    const time = hour === undefined ? "after an upgrade" : `in the hour after ${Number(hour)}:00`;
    namesByTime.set(time, [...(namesByTime.get(time) ?? []), name]);
  }
  return [...namesByTime]
    .filter(([, names]) => names.length > 1)
    .map(
      ([time, names]) =>
        `unattended-upgrades reboots ${formatHostNames(names)} ${time}, so they can be down together and stop all writes; give each host its own hour in Unattended-Upgrade::Automatic-Reboot-Time`,
    );
}

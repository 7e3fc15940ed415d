import { formatHostNames } from "../status/host-status.ts";

interface HostRebootTime {
  name: string;
  facts: { automaticRebootTime?: string | null };
}

/** The remedy for hosts that reboot together. */
export const STAGGER_REBOOTS = "give each host its own hour in Unattended-Upgrade::Automatic-Reboot-Time";

/**
 * Returns when unattended-upgrades reboots a host, such as `02:00` or `now`, or null if it never does.
 * `assets/provision-host.sh` reads the same settings before Vedette is installed.
 *
 * @param dump the output of `apt-config dump Unattended-Upgrade`
 */
export function parseAutomaticRebootTime(dump: string): string | null {
  if (!/::Automatic-Reboot "(?:true|yes|on|1)"/i.test(dump)) return null;
  return /::Automatic-Reboot-Time "([^"]+)"/.exec(dump)?.[1] ?? "now";
}

/** Returns a warning, with its remedy, for each group of hosts that unattended-upgrades may reboot in the same hour. */
export function listAutomaticRebootWarnings(hosts: readonly HostRebootTime[]): string[] {
  return describeSimultaneousReboots(hosts).map((risk) => `${risk}; ${STAGGER_REBOOTS}`);
}

/** Describes each group of hosts that unattended-upgrades may reboot in the same hour. */
export function describeSimultaneousReboots(hosts: readonly HostRebootTime[]): string[] {
  const namesByTime = new Map<string, string[]>();
  for (const { name, facts } of hosts) {
    if (facts.automaticRebootTime == null) continue;
    // `now` and `+MINUTES` follow the upgrade, which apt starts between 6:00 and 7:00.
    const hour = /^(\d\d?):\d\d$/.exec(facts.automaticRebootTime)?.[1];
    const time = hour === undefined ? "after an upgrade" : `in the hour after ${Number(hour)}:00`;
    namesByTime.getOrInsert(time, []).push(name);
  }
  return [...namesByTime]
    .filter(([, names]) => names.length > 1)
    .map(
      ([time, names]) =>
        `unattended-upgrades reboots ${formatHostNames(names)} ${time}, so they can be down together and stop all writes`,
    );
}

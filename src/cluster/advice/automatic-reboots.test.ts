import { expect, it } from "vitest";
import { createHostFacts } from "../../../test/support/fixtures/host-facts.ts";
import { listAutomaticRebootWarnings, parseAutomaticRebootTime } from "./automatic-reboots.ts";

it.each([
  [["02:00", "2:30", "04:00"], [/hosts a, b in the hour after 2:00/]],
  [["now", null, "+5"], [/hosts a, c after an upgrade/]],
  [["02:00", "03:00", null], []],
])("warns about the reboot times %j with %s", (times, warnings) => {
  const hosts = times.map((time, index) => ({
    name: "abc".charAt(index),
    facts: createHostFacts(...(time === null ? [] : [`automatic-reboot ${time}`])),
  }));
  expect(listAutomaticRebootWarnings(hosts)).toEqual(warnings.map((each) => expect.stringMatching(each)));
});

it.each([
  [[], null],
  [['Automatic-Reboot "false"', 'Automatic-Reboot-Time "02:00"'], null],
  [['Automatic-Reboot-WithUsers "true"'], null],
  [['Automatic-Reboot "True"'], "now"],
  [['Automatic-Reboot "1"', 'Automatic-Reboot-Time "02:00"'], "02:00"],
])("parses apt's settings %j as the reboot time %s", (settings, time) => {
  const dump = settings.map((each) => `Unattended-Upgrade::${each};\n`).join("");
  expect(parseAutomaticRebootTime(dump)).toBe(time);
});

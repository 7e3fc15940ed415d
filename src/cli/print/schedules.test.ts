import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { printSchedules } from "./schedules.ts";

it("schedules for cron and systemd survive a strange path", () => {
  const { topology } = seedCluster();
  const strange = { ...topology, baseDir: "/srv/it's 100%", file: "/srv/it's 100%/vedette.yaml" };
  const text = printSchedules(strange, "/usr/bin/node", "/opt/vedette.js");
  expect(text).toContain(`0 2 * * * cd '/srv/it'\\''s 100\\%' && /usr/bin/node /opt/vedette.js -f`);
  expect(text).toContain("WorkingDirectory=/srv/it's 100%%");
  expect(text).toContain(
    `ExecStart="/usr/bin/node" "/opt/vedette.js" "-f" "/srv/it's 100%%/vedette.yaml" "backup"`,
  );
  const own = { ...topology, backup: { ...topology.backup, schedule: "30 4 * * 0" } };
  expect(printSchedules(own, "n", "v")).toMatch(/\n30 4 \* \* 0 cd [^]*# Each night, not "30 4 \* \* 0"/);
});

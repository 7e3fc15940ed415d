import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { renderBackupCronAndSystemdUnits } from "./backup-command.ts";

it("escapes special characters in paths and uses the configured schedule", () => {
  const { topology } = buildDefaultCluster();
  const withSpecialPath = { ...topology, baseDir: "/srv/it's 100%", file: "/srv/it's 100%/vedette.yaml" };
  const text = renderBackupCronAndSystemdUnits(withSpecialPath, "/usr/bin/node", "/opt/vedette.js");
  expect(text).toContain(`0 2 * * * cd '/srv/it'\\''s 100\\%' && /usr/bin/node /opt/vedette.js -f`);
  expect(text).toContain("WorkingDirectory=/srv/it's 100%%");
  expect(text).toContain(
    `ExecStart="/usr/bin/node" "/opt/vedette.js" "-f" "/srv/it's 100%%/vedette.yaml" "backup"`,
  );
  const withCustomSchedule = { ...topology, backup: { ...topology.backup, schedule: "30 4 * * 0" } };
  expect(renderBackupCronAndSystemdUnits(withCustomSchedule, "n", "v")).toMatch(
    /\n30 4 \* \* 0 cd [^]*# Runs nightly\. backup\.schedule \("30 4 \* \* 0"\) was not converted/,
  );
});

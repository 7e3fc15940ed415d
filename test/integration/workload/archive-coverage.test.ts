import { it } from "vitest";
import { runCommand, type Stage } from "../../faults/crash-points/scenario.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { parseArchiveSpans } from "../../faults/checker/archive-rule.ts";
import { expectTrialToPass, WAIT_OPTIONS } from "./workload-trial.ts";

/** With the default limits of 64 MB and one minute, 4 MB/s gives as many rewrites per archive run as 400 kB/s does here. */
const SCALED_DOWN = {
  redisConfig: "{ auto-aof-rewrite-min-size: 1mb }",
  yaml: "backup: { pointInTime: true, archiveInterval: 10s }\n",
  quietMs: 35_000,
  async act(stage: Stage) {
    const listBackups = () => runCommand(stage, "backup", "list", "--json");
    const hasArchive = async () => parseArchiveSpans(await listBackups()).length > 0;
    await waitFor("the first archive run", hasArchive, {
      ...WAIT_OPTIONS,
      intervalMs: 2_000,
      describeState: listBackups,
    });
  },
};

it("can restore every second if the AOF is rewritten less often than it is archived", async () => {
  await expectTrialToPass({ ...SCALED_DOWN, workload: { bytesPerSecond: 24 * 1024 } });
});

it("can restore every second if the AOF is rewritten several times between two archive runs", async () => {
  await expectTrialToPass(
    { ...SCALED_DOWN, workload: { bytesPerSecond: 400 * 1024 } },
    "rewrites-outrun-archive",
  );
});

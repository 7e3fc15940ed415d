import { describe, it } from "vitest";
import {
  recoverAfterStart,
  recoverBeforeStart,
  testClusterLoss,
} from "../../support/recovery/lost-cluster.ts";

describe("recovering a lost cluster of local processes", () => {
  it("restores the archive into a cluster that has never been started", () =>
    testClusterLoss("local", "", recoverBeforeStart));

  it("restores the archive into a cluster that was started first", () =>
    testClusterLoss("local", "", async (run) => {
      await run("up");
      await recoverAfterStart(run);
    }));
});

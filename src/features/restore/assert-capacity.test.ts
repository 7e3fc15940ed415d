import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";
import { createContext } from "../../engine/context.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { assertDataSetFits } from "./assert-capacity.ts";

it("refuses if a disk cannot be measured, unless the capacity check is overridden", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const runtime = createFakeRuntime({ data: { getDiskUsage: () => Promise.reject(new Error("timed out")) } });
  const messages: string[] = [];
  const ctx = createContext(topology, runtime, NO_SECRETS, (line) => messages.push(line));
  const size = { memoryBytes: 1, rdbBytes: 1, databases: 1 };
  const check = (ignoreCapacity: boolean) =>
    assertDataSetFits(ctx, snapshot, size, "restoring", { ignoreCapacity });
  await expect(check(false)).rejects.toThrow("the free disk space of redis-master is unknown (timed out)");
  await check(true);
  expect(messages).toEqual([expect.stringContaining("ignored because of --ignore-capacity")]);
});

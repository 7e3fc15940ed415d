import { expect, it } from "vitest";
import { renderAdvice } from "../../base/remedy.ts";
import { checkRoomToContinue, checkRoomToStart } from "./scratch-memory-policy.ts";

const MIB = 2 ** 20;
const onHost = (mib: number) => ({ bytes: mib * MIB, cgroup: null });

it.each([
  [1_101, 1_000, true],
  [1_099, 1_000, false],
  [74, 10, true],
  [73, 10, false],
])("with %i MiB free, allows a start with %i MiB of data: %s", (free, data, isAllowed) => {
  expect(checkRoomToStart("local", onHost(free), data * MIB) === null).toBe(isAllowed);
});

it("stops a server at half of the reserve, which grows with data that is larger than expected", () => {
  const start = { dataBytes: 100 * MIB, freeAtStart: 4_000 * MIB };
  expect(checkRoomToContinue("local", onHost(200), start)).toBeNull();
  expect(checkRoomToContinue("local", onHost(180), start)?.reason).toContain("was stopped");
});

it.each([
  ["kubernetes", "/", "supervisor.resources.limits.memory: 1340Mi"],
  ["kubernetes", null, "supervisor.resources.requests.memory"],
  ["hosts", "/system.slice/agent.service", "systemctl set-property agent.service MemoryMax=1340M"],
  [
    "local",
    "/user.slice/user@1.service/app.slice",
    "cgroup /user.slice/user@1.service/app.slice to 1340 MiB",
  ],
  ["docker", null, "free up 734 MB"],
] as const)("names the limit to raise on %s in cgroup %s", (runtime, cgroup, advice) => {
  const shortage = checkRoomToStart(
    runtime,
    { bytes: 500 * MIB, cgroup, limitBytes: 640 * MIB },
    1_000 * MIB,
  );
  expect(renderAdvice(shortage!.next)).toContain(advice);
});

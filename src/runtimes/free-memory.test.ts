import { expect, it } from "vitest";
import { computeFreeMemory, describeFreeMemory } from "./free-memory.ts";

const GB = 1_000_000_000;

/** The machine has 8 GB free; every file of /proc and /sys that is not named is missing. */
function computeWithFiles(files: Record<string, string>, exiting: { pid: number; bytes: number }[] = []) {
  return computeFreeMemory((path) => files[path] ?? null, 8 * GB, exiting);
}

const SERVICE_CGROUP_FILES = {
  "proc/self/cgroup": "0::/system.slice/vedette.service\n",
  "sys/fs/cgroup/system.slice/vedette.service/memory.max": "max\n",
  "sys/fs/cgroup/system.slice/vedette.service/memory.current": `${GB}\n`,
  "sys/fs/cgroup/system.slice/memory.max": `${4 * GB}\n`,
  "sys/fs/cgroup/system.slice/memory.current": `${3 * GB}\n`,
  "sys/fs/cgroup/system.slice/memory.stat": `anon 5\nfile 9\ninactive_file ${GB / 2}\nactive_file 0\n`,
};

it("is the machine's where nothing limits us", () => {
  expect(computeWithFiles({})).toEqual({ bytes: 8 * GB, cgroup: null });
  expect(computeWithFiles({ "proc/self/cgroup": "4:memory:/x\n0::/\n" })).toEqual({
    bytes: 8 * GB,
    cgroup: null,
  });
  expect(describeFreeMemory(computeWithFiles({}))).toBe("8 GB are free");
});

it("is what a service may still take, whichever slice above it has the limit, and what is kept of files comes back", () => {
  const found = computeWithFiles(SERVICE_CGROUP_FILES);
  expect(found).toEqual({ bytes: 1.5 * GB, cgroup: "/system.slice" });
  expect(describeFreeMemory(found)).toBe("1.5 GB are free below the limit of control group /system.slice");
  const high = {
    ...SERVICE_CGROUP_FILES,
    "sys/fs/cgroup/system.slice/vedette.service/memory.high": `${1.2 * GB}`,
  };
  expect(computeWithFiles(high).bytes).toBeCloseTo(0.2 * GB);
});

it("is what a container may take, in which its own group is the root, also of the first version", () => {
  const container = { "sys/fs/cgroup/memory.max": `${GB}`, "sys/fs/cgroup/memory.current": "0" };
  expect(computeWithFiles({ ...container, "proc/self/cgroup": "0::/" })).toEqual({ bytes: GB, cgroup: "/" });
  const v1Files = {
    "proc/self/cgroup": "11:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n",
    "sys/fs/cgroup/memory/memory.limit_in_bytes": `${2 * GB}`,
    "sys/fs/cgroup/memory/memory.usage_in_bytes": `${GB}`,
  };
  expect(computeWithFiles(v1Files)).toEqual({ bytes: GB, cgroup: "/" });
});

it("has what ending processes leave, each in its own groups", () => {
  const files = {
    ...SERVICE_CGROUP_FILES,
    "proc/7/cgroup": "0::/system.slice/other.service",
    "proc/8/cgroup": "0::/user.slice",
  };
  expect(computeWithFiles(files, [{ pid: 7, bytes: GB }]).bytes).toBe(2.5 * GB);
  expect(computeWithFiles(files, [{ pid: 8, bytes: GB }]).bytes).toBe(1.5 * GB);
});

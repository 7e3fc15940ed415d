import { expect, it } from "vitest";
import { computeFreeMemory, describeFreeMemory } from "./free-memory.ts";

const GB = 1_000_000_000;

/** Computes the free memory on a host with 8 GB free, where only the given `/proc` and `/sys` files exist. */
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

it("returns the host's free memory when no cgroup sets a limit", () => {
  expect(computeWithFiles({})).toEqual({ bytes: 8 * GB, cgroup: null });
  expect(computeWithFiles({ "proc/self/cgroup": "4:memory:/x\n0::/\n" })).toEqual({
    bytes: 8 * GB,
    cgroup: null,
  });
  expect(describeFreeMemory(computeWithFiles({}))).toBe("8 GB are free");
});

it("applies the limit of any ancestor slice and counts the page cache as free", () => {
  const found = computeWithFiles(SERVICE_CGROUP_FILES);
  expect(found).toEqual({ bytes: 1.5 * GB, cgroup: "/system.slice", limitBytes: 4 * GB });
  expect(describeFreeMemory(found)).toBe("1.5 GB are free under the memory limit of cgroup /system.slice");
  const high = {
    ...SERVICE_CGROUP_FILES,
    "sys/fs/cgroup/system.slice/vedette.service/memory.high": `${1.2 * GB}`,
  };
  expect(computeWithFiles(high).bytes).toBeCloseTo(0.2 * GB);
});

it("applies the limit of a container whose cgroup is the root, with cgroup v2 and v1", () => {
  const container = { "sys/fs/cgroup/memory.max": `${GB}`, "sys/fs/cgroup/memory.current": "0" };
  expect(computeWithFiles({ ...container, "proc/self/cgroup": "0::/" })).toMatchObject({
    bytes: GB,
    cgroup: "/",
  });
  const v1Files = {
    "proc/self/cgroup": "11:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n",
    "sys/fs/cgroup/memory/memory.limit_in_bytes": `${2 * GB}`,
    "sys/fs/cgroup/memory/memory.usage_in_bytes": `${GB}`,
  };
  expect(computeWithFiles(v1Files)).toMatchObject({ bytes: GB, cgroup: "/" });
});

it("adds the memory of exiting processes only to the cgroups that contain them", () => {
  const files = {
    ...SERVICE_CGROUP_FILES,
    "proc/7/cgroup": "0::/system.slice/other.service",
    "proc/8/cgroup": "0::/user.slice",
  };
  expect(computeWithFiles(files, [{ pid: 7, bytes: GB }]).bytes).toBe(2.5 * GB);
  expect(computeWithFiles(files, [{ pid: 8, bytes: GB }]).bytes).toBe(1.5 * GB);
});

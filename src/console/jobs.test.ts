import { expect, it } from "vitest";
import { advise, shell, vedette } from "../base/remedy.ts";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { getJobFormUrl, parseJobFormToCliArgs, type JobFormValues, type JobName } from "./jobs.ts";

const { topology } = buildDefaultCluster();
const toCommandLine = (name: JobName, input: JobFormValues) => {
  const job = parseJobFormToCliArgs(topology, name, input);
  return Array.isArray(job) ? job : job.args.join(" ");
};

it("builds the command line from the form fields", () => {
  expect(toCommandLine("switchover", {})).toBe("switchover");
  expect(toCommandLine("switchover", { to: "redis-slave-2", reason: " new\ndisk " })).toBe(
    "switchover --to redis-slave-2 --reason=new disk",
  );
  expect(toCommandLine("pause", { for: "30m", reason: "--yes" })).toBe("pause --for 30m --reason=--yes");
  expect(toCommandLine("restart", { node: "", to: "redis-slave-1" })).toBe("restart");
  expect(toCommandLine("stop", { node: "redis-sentinel-1" })).toBe("stop redis-sentinel-1");
});

it("reports invalid fields and rejects values that are not node names", () => {
  expect(toCommandLine("stop", {})).toEqual(["Select a node."]);
  expect(toCommandLine("restart", { node: "--all-at-once" })).toEqual([
    "Node --all-at-once does not exist; select a node from the list.",
  ]);
  expect(toCommandLine("switchover", { to: "redis-sentinel-1" })).toEqual([
    "Data node redis-sentinel-1 does not exist; select a node from the list.",
  ]);
  expect(toCommandLine("pause", { for: "soon" })).toEqual([expect.stringContaining("with a unit")]);
});

it("acknowledges one incident with a note, and accepts no option in place of its ID", () => {
  expect(toCommandLine("acknowledge", { incident: "a-1", reason: "--delete" })).toBe(
    "acknowledge a-1 --reason=--delete",
  );
  expect(toCommandLine("acknowledge", { incident: "a-1", reason: " " })).toEqual([
    expect.stringContaining("Enter a note"),
  ]);
  for (const incident of ["", "--all", "--delete", "a b"])
    expect(toCommandLine("acknowledge", { incident, reason: "x" })).toEqual([
      expect.stringContaining("Enter the ID"),
    ]);
});

it("links a finding's command to a job form only if the console can run it", () => {
  expect(getJobFormUrl(vedette`start redis-slave-1`)).toBe("/job/start?node=redis-slave-1");
  expect(getJobFormUrl(advise`${vedette`switchover --to redis-slave-1`}; then run ${vedette`up`}`)).toBe(
    "/job/switchover?to=redis-slave-1",
  );
  expect(getJobFormUrl(advise`run ${vedette`resume`}`)).toBe("/job/resume");
  expect(getJobFormUrl(vedette`start ${"a&to=b"}`)).toBe("/job/start?node=a%26to%3Db");
  for (const unsupported of [
    ["vedette up"],
    vedette`start NODE`,
    vedette`restart --all-at-once`,
    vedette`start redis-master --as-master`,
    vedette`backup list`,
    advise`${vedette`logs redis-master`}, then ${vedette`restart redis-master`}`,
    advise`${shell`docker rm redis-master`}, then ${vedette`up`}`,
  ])
    expect(getJobFormUrl(unsupported)).toBeNull();
});

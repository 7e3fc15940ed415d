import { expect, it } from "vitest";
import { VERSION } from "../../base/version.ts";
import { selectHostBuild } from "./vedette-build.ts";

const LOCAL = { id: "new", node: { id: "node22", machine: "x86_64" } };
const HOST = { machine: "x86_64", builds: ["old-node20"], release: null };

it("uploads Node.js only if no build on the host has the same version", () => {
  expect(selectHostBuild(LOCAL, HOST)).toEqual({ name: "new-node22", hostNode: null });
  expect(selectHostBuild(LOCAL, { ...HOST, builds: ["old-node22"] })?.hostNode).toBe(
    "/opt/vedette/old-node22/node",
  );
});

it("needs a release of the same version on a host with another architecture", () => {
  const select = (version: string) =>
    selectHostBuild(LOCAL, {
      ...HOST,
      machine: "aarch64",
      release: { version, node: "/usr/lib/vedette/node" },
    });
  expect(select(VERSION)).toEqual({ name: "new-release", hostNode: "/usr/lib/vedette/node" });
  expect(select("0.0.1")).toBeNull();
});

it("needs the archive of another architecture only until the host has the build", () => {
  const host = { ...HOST, machine: "aarch64" };
  const archive = { content: Buffer.alloc(0), nodePath: "node" };
  expect(selectHostBuild(LOCAL, host, archive)).toEqual({ name: "new-release", hostNode: null, archive });
  expect(selectHostBuild(LOCAL, { ...host, builds: ["new-release"] })?.name).toBe("new-release");
  expect(selectHostBuild(LOCAL, { ...host, builds: ["old-release"] })).toBeNull();
});

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { renderSystemdUnit } from "./systemd-unit.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { getEnableSystemdUnitCommands, writeSystemdUnit } from "./systemd-service.ts";

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "vedette-units-"));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const createTopology = (file: string) => parseTopology("name: shop\n", file, "vedette.yaml").topology;
const renderUnit = (file: string, node: string) =>
  renderSystemdUnit(createTopology(file), { node, vedette: "/v/vedette.js", path: [], user: "app" });
const write = (file: string, node: string) =>
  writeSystemdUnit(
    createTopology(file),
    { directory, user: false },
    "vedette-shop.service",
    renderUnit(file, node),
  );

describe("systemd unit installation", () => {
  it("replaces the cluster's own unit but refuses to replace another cluster's unit of the same name", () => {
    const file = write("/srv/a/vedette.yaml", "/old/node");
    expect(write("/srv/a/vedette.yaml", "/new/node")).toBe(file);
    expect(readFileSync(file, "utf8")).toContain('ExecStart="/new/node"');
    expect(() => write("/srv/b/vedette.yaml", "/new/node")).toThrow(
      /belongs to a different configuration file/,
    );
    expect(readFileSync(file, "utf8")).toContain("/srv/a/vedette.yaml");
  });

  it("enables the unit in the matching systemd instance without starting it", () => {
    expect(getEnableSystemdUnitCommands({ directory, user: false }, "u.service")).toEqual([
      ["systemctl", "daemon-reload"],
      ["systemctl", "enable", "u.service"],
    ]);
    expect(getEnableSystemdUnitCommands({ directory, user: true }, "u.service").flat()).toContain("--user");
  });
});

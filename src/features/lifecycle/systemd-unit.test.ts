import { execFileSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import {
  parseUnitExecutables,
  renderSystemdUnit,
  formatUnitOwnerComment,
  getSystemdUnitName,
  type SystemdUnitOptions,
} from "./systemd-unit.ts";

const options: SystemdUnitOptions = {
  node: "/opt/node/bin/node",
  vedette: "/srv/app/node_modules/vedette/dist/vedette.js",
  path: ["/opt/redis/bin"],
  user: "app",
};
const parseTopologyAt = (file: string, text = "name: shop\n") =>
  parseTopology(text, file, "vedette.yaml").topology;
const renderUnitAt = (file: string, overrides: Partial<SystemdUnitOptions> = {}, text?: string) =>
  renderSystemdUnit(parseTopologyAt(file, text), { ...options, ...overrides });
const getUnitValue = (unit: string, key: string) => new RegExp(`^${key}=(.*)$`, "m").exec(unit)?.[1];

describe("systemd unit", () => {
  it("matches the golden file", async () => {
    await expect(renderUnitAt("/srv/app/vedette.yaml")).toMatchFileSnapshot(
      "../../../test/golden/vedette-shop.service",
    );
  });

  it("depends on docker.service only for the Docker runtime", () => {
    const unit = renderUnitAt("/srv/app/vedette.yaml", {}, "name: shop\nruntime: docker\n");
    expect(getUnitValue(unit, "Requires")).toBe("docker.service");
    expect(unit).toContain("\nAfter=docker.service\n");
    expect(renderUnitAt("/srv/app/vedette.yaml")).not.toContain("docker");
  });

  it("is named after the cluster and identifies its project in the first line", () => {
    const topology = parseTopologyAt("/srv/app/vedette.yaml");
    expect(getSystemdUnitName(topology)).toBe("vedette-shop.service");
    expect(renderUnitAt("/srv/app/vedette.yaml").split("\n")[0]).toBe(formatUnitOwnerComment(topology));
    expect(formatUnitOwnerComment(parseTopologyAt("/srv/b/vedette.yaml"))).not.toBe(
      formatUnitOwnerComment(topology),
    );
  });

  it("parses the Node.js and Vedette paths back from the unit, even with special characters", () => {
    const odd = { node: String.raw`/opt/my "node" 100%$A\x`, vedette: "/srv/$HOME/50%/vedette.js" };
    expect(parseUnitExecutables(renderUnitAt("/srv/app/vedette.yaml", odd))).toEqual([odd.node, odd.vedette]);
    expect(parseUnitExecutables("[Unit]\n")).toEqual([]);
  });

  it("escapes paths with spaces, quotes, percent signs, dollar signs and backslashes", () => {
    const unit = renderUnitAt(String.raw`/srv/my "app" 100% $HOME\x/vedette.yaml`);
    expect(getUnitValue(unit, "ExecStart")).toBe(
      String.raw`"/opt/node/bin/node" "/srv/app/node_modules/vedette/dist/vedette.js" "-f" "/srv/my \"app\" 100%% $$HOME\\x/vedette.yaml" "up"`,
    );
    // `WorkingDirectory` takes the rest of the line literally, without quotes or variables, but expands
    // specifiers.
    expect(getUnitValue(unit, "WorkingDirectory")).toBe(String.raw`/srv/my "app" 100%% $HOME\x`);
  });

  it("does not escape a dollar sign in the executable's path", () => {
    expect(getUnitValue(renderUnitAt("/srv/vedette.yaml", { node: "/opt/$x/node" }), "ExecStart")).toMatch(
      /^"\/opt\/\$x\/node" /,
    );
  });

  it.each([
    ["7 vedette-shop.service restart running", "restart --yes"],
    ["7 vedette-shop.service stop running\n8 other.service restart waiting", "down"],
    ["7 vedette-shop.service restart running\n6 docker.service restart waiting", "down"],
    ["", "down"],
  ])("given the systemd jobs %j, stops with `%s`", (jobs, command) => {
    const line =
      getUnitValue(
        renderUnitAt("/srv/vedette.yaml", { node: "echo" }, "name: shop\nruntime: docker\n"),
        "ExecStop",
      ) ?? "";
    const [, , script, ...args] = JSON.parse(
      `[${line.replaceAll('" "', '","').replaceAll("$$", "$")}]`,
    ) as string[];
    const systemctl = `systemctl() { echo '${jobs}' | grep " $4 "; }`;
    expect(execFileSync("sh", ["-c", `${systemctl}; ${script}`, ...args], { encoding: "utf8" })).toBe(
      `${options.vedette} -f /srv/vedette.yaml ${command}\n`,
    );
  });

  it("rejects a path that contains a newline", () => {
    expect(() => renderUnitAt("/srv/a\nExecStart=/bin/evil/vedette.yaml")).toThrow(/control character/);
  });

  it("does not let systemd kill processes or stop the unit after an OOM kill", () => {
    const unit = renderUnitAt("/srv/app/vedette.yaml");
    expect(getUnitValue(unit, "KillMode")).toBe("process");
    expect(getUnitValue(unit, "OOMPolicy")).toBe("continue");
  });

  it("waits for network-online.target when a node binds to a non-loopback address", () => {
    expect(getUnitValue(renderUnitAt("/srv/app/vedette.yaml"), "After")).toBe("network.target");
    const exposed = "name: shop\nbind: 127.0.0.1 10.0.0.5\nsecurity:\n  passwordFile: secret\n";
    expect(getUnitValue(renderUnitAt("/srv/app/vedette.yaml", {}, exposed), "After")).toBe(
      "network-online.target",
    );
  });

  it("omits User= and system targets from a user unit", () => {
    const unit = renderUnitAt("/srv/app/vedette.yaml", { user: null });
    expect(getUnitValue(unit, "User")).toBeUndefined();
    expect(getUnitValue(unit, "After")).toBeUndefined();
    expect(getUnitValue(unit, "WantedBy")).toBe("default.target");
  });
});

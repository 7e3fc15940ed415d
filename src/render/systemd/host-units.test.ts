import { execFileSync } from "node:child_process";
import { basename } from "node:path";
import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { renderHostUnits, renderLauncher } from "./host-units.ts";

/** Returns the text of a host's units by component. Host w is a witness. */
function render(hostName: string, yaml = ""): Record<string, string> {
  const { topology } = parseTestTopology(`name: shop\nhosts: [a, b, { ssh: w, witness: true }]\n${yaml}`);
  const files = renderHostUnits({ topology, hostName, build: "v1" }, "id");
  return Object.fromEntries(
    files.map(({ path, content }) => [basename(path).replaceAll(/^vedette-|@.*/g, ""), content]),
  );
}

const getSetting = (unit: string | undefined, key: string) =>
  new RegExp(`^${key}=(.*)$`, "m").exec(unit ?? "")?.[1];

it("runs no data node on a witness", () => {
  expect(Object.keys(render("w"))).toEqual([
    "agent",
    "server-agent",
    "supervisor",
    "sentinel-exporter",
    "sentinel",
    "vedette",
  ]);
});

it("stops the data node before all other units of the cluster and before the network", () => {
  const after = getSetting(render("a", "proxy: on")["redis"], "After")?.split(" ");
  const others = ["agent", "supervisor", "sentinel", "proxy"].map((each) => `vedette-${each}@shop.service`);
  expect(after).toEqual(expect.arrayContaining(["network-online.target", ...others]));
});

it("restarts every service forever, unprivileged, and never because another service restarts", () => {
  const { vedette: _target, ...services } = render("a");
  expect(Object.keys(services)).toHaveLength(7);
  for (const unit of Object.values(services)) {
    for (const line of ["Restart=always", "StartLimitIntervalSec=0", "ProtectSystem=strict"])
      expect(unit.split("\n")).toContain(line);
    expect(getSetting(unit, "User")).toMatch(/^vedette(?:-server)?$/);
    expect(unit).not.toMatch(/^(?:Requires|BindsTo|PartOf)=.*\.service/m);
  }
});

it("lets the children of the supervisor outlive it, but not those of a node", () => {
  const { supervisor, redis } = render("a");
  expect([getSetting(supervisor, "KillMode"), getSetting(redis, "KillMode")]).toEqual(["process", "mixed"]);
});

it("runs only the nodes, the exporters, the proxy and the server agent as the server user", () => {
  const units = Object.entries(
    render("a", "proxy: on\nmonitoring: { prometheus: on, alertmanager: { webhook: http://pager.example } }"),
  );
  const listUnits = (user: string) =>
    units.flatMap(([name, unit]) => (getSetting(unit, "User") === user ? name : [])).toSorted();
  expect(listUnits("vedette-server")).toEqual([
    "proxy",
    "redis",
    "redis-exporter",
    "sentinel",
    "sentinel-exporter",
    "server-agent",
  ]);
  expect(listUnits("vedette")).toEqual(["agent", "alertmanager", "prometheus", "supervisor"]);
});

it("makes only the user's own directories writable, and does not require the backup or data directory", () => {
  const { redis, agent } = render("a", 'redis: { dataDir: "/mnt/100% ssd" }\nlogs: { dir: /var/log/shop }');
  const serverDirs = '"/var/lib/vedette/shop.servers" "-/mnt/100%% ssd/redis-a" "/var/log/shop/servers"';
  expect(getSetting(redis, "ReadWritePaths")).toBe(serverDirs);
  expect(getSetting(agent, "InaccessiblePaths")).toBe(serverDirs);
  expect(getSetting(agent, "ReadWritePaths")).toBe(
    '"/var/lib/vedette/shop" "/var/lib/vedette/shop.launch" "-/var/backups/vedette/shop" "/var/log/shop/vedette"',
  );
  expect(getSetting(agent, "RequiresMountsFor")).not.toContain("backups");
});

it("allows more open files than maxclients", () => {
  expect(getSetting(render("a", "redis: { config: { maxclients: 100000 } }")["redis"], "LimitNOFILE")).toBe(
    "101024",
  );
});

it.each([
  ["root", "", "sudo\tvedette-shop"],
  ["vedette", "", "vedette-shop"],
  ["root", "./vedette", "./vedette"],
])(
  "sets the program name in the launcher for user %s and the caller's name '%s'",
  (user, caller, expected) => {
    const { topology } = parseTestTopology("name: shop\nhosts: [a, b, c]");
    const { content } = renderLauncher({ topology, hostName: "a", build: "v1" });
    const script = `id() { echo ${user}; }\n${content.replaceAll(/^ *exec .*/gm, "exec printenv VEDETTE_PROGRAM")}`;
    const output = execFileSync("/bin/sh", ["-c", script], {
      env: { VEDETTE_PROGRAM: caller },
      encoding: "utf8",
    });
    expect(output).toBe(`${expected}\n`);
  },
);

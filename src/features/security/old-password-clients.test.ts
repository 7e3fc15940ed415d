import { expect, it } from "vitest";
import {
  isConnectionPossiblyOlderThan,
  parseUserConnections,
  parseAuthFailures,
} from "./old-password-clients.ts";

const formatClientLine = (fields: Record<string, string>) =>
  Object.entries({
    id: "1",
    addr: "10.0.0.9:1",
    laddr: "x:1",
    name: "",
    age: "7",
    flags: "N",
    user: "default",
    ...fields,
  })
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");

it("lists the shared user's connections, except those of replicas, Sentinels and the proxy", () => {
  const text = [
    formatClientLine({ name: "shop" }),
    formatClientLine({ user: "operator" }),
    formatClientLine({ user: "app2" }),
    formatClientLine({ flags: "S", addr: "10.0.0.2:1" }),
    formatClientLine({ flags: "M" }),
    formatClientLine({ name: "sentinel-1f2e3d4c-cmd" }),
    formatClientLine({ addr: "10.0.0.8:2", age: "900" }),
    formatClientLine({ name: "vedette-proxy" }),
    formatClientLine({ name: "vedette-fence" }),
    formatClientLine({ name: "vedette-observer" }),
    formatClientLine({ cmd: "NULL" }),
    "",
  ].join("\n");
  expect(parseUserConnections("a", text, "default")).toEqual([
    { node: "a", address: "10.0.0.9:1", name: "shop", ageSeconds: 7 },
    { node: "a", address: "10.0.0.8:2", name: "", ageSeconds: 900 },
  ]);
  expect(parseUserConnections("a", "", "app")).toEqual([]);
});

it("lists a connection of the application's own user whatever its name", () => {
  const text = formatClientLine({ user: "app", name: "vedette-observer" });
  expect(parseUserConnections("a", text, "app")).toHaveLength(1);
});

it("counts a borderline connection as older, because Redis reports ages in full seconds", () => {
  const createConnection = (ageSeconds: number) => ({ node: "a", address: "x", name: "", ageSeconds });
  expect([
    isConnectionPossiblyOlderThan(createConnection(0), 0.9),
    isConnectionPossiblyOlderThan(createConnection(5), 5.9),
  ]).toEqual([true, true]);
  expect([
    isConnectionPossiblyOlderThan(createConnection(0), 1.1),
    isConnectionPossiblyOlderThan(createConnection(5), 6),
  ]).toEqual([false, false]);
});

it("returns only the user's recent authentication failures from ACL LOG", () => {
  const createLogEntry = (overrides: Record<string, string>) =>
    Object.entries({
      count: "1",
      reason: "auth",
      username: "app",
      "age-seconds": "0.5",
      "client-info": "id=3 addr=10.0.0.9:7 laddr=y",
      ...overrides,
    }).flat();
  const reply = [
    createLogEntry({}),
    createLogEntry({ username: "backup" }),
    createLogEntry({ reason: "command" }),
    createLogEntry({ "age-seconds": "9.1" }),
    createLogEntry({ "client-info": "?" }),
  ];
  expect(parseAuthFailures(reply, "app", 3)).toEqual(["10.0.0.9:7", "an unknown client"]);
  for (const malformed of [null, "x", [null], [["reason"]]])
    expect(parseAuthFailures(malformed, "app", 3)).toEqual([]);
});

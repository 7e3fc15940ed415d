import { expect, it } from "vitest";
import { mayBeOlder, parseClients, parseLog } from "./users-left.ts";

const line = (fields: Record<string, string>) =>
  Object.entries({
    id: "1",
    addr: "10.0.0.9:1",
    laddr: "x:1",
    name: "",
    age: "7",
    flags: "N",
    user: "app",
    ...fields,
  })
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");

it("are the clients of that user, without replicas and Sentinels, which have been told", () => {
  const text = [
    line({ name: "shop" }),
    line({ user: "operator" }),
    line({ user: "app2" }),
    line({ flags: "S", addr: "10.0.0.2:1" }),
    line({ flags: "M" }),
    line({ name: "sentinel-1f2e3d4c-cmd" }),
    line({ addr: "10.0.0.8:2", age: "900" }),
    line({ name: "vedette-proxy" }),
    "",
  ].join("\n");
  expect(parseClients("a", text, "app")).toEqual([
    { node: "a", from: "10.0.0.9:1", name: "shop", ageSeconds: 7 },
    { node: "a", from: "10.0.0.8:2", name: "", ageSeconds: 900 },
  ]);
  expect(parseClients("a", "", "app")).toEqual([]);
});

it("are all that may be older than the change, since ages are told in whole seconds", () => {
  const client = (ageSeconds: number) => ({ node: "a", from: "x", name: "", ageSeconds });
  expect([mayBeOlder(client(0), 0.9), mayBeOlder(client(5), 5.9)]).toEqual([true, true]);
  expect([mayBeOlder(client(0), 1.1), mayBeOlder(client(5), 6)]).toEqual([false, false]);
});

it("who was turned away a moment ago is in the log, and nobody else", () => {
  const entry = (change: Record<string, string>) =>
    Object.entries({
      count: "1",
      reason: "auth",
      username: "app",
      "age-seconds": "0.5",
      "client-info": "id=3 addr=10.0.0.9:7 laddr=y",
      ...change,
    }).flat();
  const reply = [
    entry({}),
    entry({ username: "backup" }),
    entry({ reason: "command" }),
    entry({ "age-seconds": "9.1" }),
    entry({ "client-info": "?" }),
  ];
  expect(parseLog(reply, "app", 3)).toEqual(["10.0.0.9:7", "somebody"]);
  for (const strange of [null, "x", [null], [["reason"]]]) expect(parseLog(strange, "app", 3)).toEqual([]);
});

import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { connectInfoJson, type ConnectInfo } from "../../operations/inspect/connect-info.ts";
import { CLIENTS } from "../../render/clients/catalog.ts";
import { clientCluster, standpointOf } from "../../render/clients/cluster.ts";
import { parseTopology } from "../../topology/load.ts";
import { clientNotes, printConnectInfo } from "./connect-info.ts";
import { PLAIN } from "./colours.ts";

const golden = (name: string) => new URL(`../../../test/golden/${name}.txt`, import.meta.url).pathname;
const { topology } = parseTopology(
  "runtime: docker\nredis: { replicas: 1 }\nsecurity: { auth: acl, tls: on, clientCertificates: required }\n",
  "/srv/shop/vedette.yaml",
  "vedette.yaml",
);
const info: ConnectInfo = {
  cluster: clientCluster(topology, standpointOf(topology)),
  answering: 3,
  unreached: [],
  proxy: { write: { host: "127.0.0.1", port: 6400 }, read: { host: "127.0.0.1", port: 6401 } },
};

describe("connect-info", () => {
  it("tells what any client needs, and for whom there is code", async () => {
    await expect(`${printConnectInfo(info, PLAIN)}\n`).toMatchFileSnapshot(golden("connect-info"));
  });

  it("names no master when nobody can tell who it is", () => {
    const unknown = { ...info, cluster: { ...info.cluster, master: null } };
    expect(printConnectInfo(unknown, PLAIN)).toContain("master now          not known");
    expect(CLIENTS.find(({ name }) => name === "url")?.render(unknown.cluster)).not.toContain("REDIS_URL=");
  });

  it("says what it could not learn", () => {
    expect(clientNotes(info)).toEqual([]);
    expect(clientNotes({ ...info, answering: 0 })).toEqual([
      expect.stringMatching(/no Sentinel.*vedette up/),
    ]);
    expect(clientNotes({ ...info, answering: 2, unreached: ["172.28.0.11:6380"] })).toEqual([
      "2 of 3 Sentinels answer",
      expect.stringContaining("172.28.0.11:6380"),
    ]);
  });

  it("gives as JSON what docs/json-output.md has, for all clients or one", () => {
    const text = readFileSync(new URL("../../../docs/json-output.md", import.meta.url), "utf8");
    const [, after = ""] = text.split("## `vedette connect-info --json`\n");
    const [section = ""] = after.split("\n## ");
    const documented = [...section.matchAll(/^\| `([^`]+)`/gm)].map(([, name]) => name);
    const [first] = CLIENTS;
    if (first === undefined) throw new Error("there are clients");
    const one = connectInfoJson(info, first);
    const clients = one.clients.flatMap((each) => Object.keys(each).map((key) => `clients[].${key}`));
    const keys = Object.keys(one).filter((key) => key !== "clients");
    expect(documented).toEqual([...keys, ...clients]);
    expect(connectInfoJson(info, null).clients.map(({ name }) => name)).toEqual(
      CLIENTS.map(({ name }) => name),
    );
  });
});

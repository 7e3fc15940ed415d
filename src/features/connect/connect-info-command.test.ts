import { describe, expect, it } from "vitest";
import { toConnectInfoJson, type ConnectInfo } from "./connect-info.ts";
import { CLIENT_SNIPPETS } from "./snippets/client-snippets.ts";
import { buildClientConnectionConfig, getInitialClientAddresses } from "./snippets/client-config.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { getConnectInfoWarnings, renderConnectInfo } from "./connect-info-command.ts";
import { NO_COLORS } from "../../terminal/colors.ts";

const getGoldenPath = (name: string) => new URL(`../../../test/golden/${name}.txt`, import.meta.url).pathname;
const { topology } = parseTopology(
  "runtime: docker\nredis: { replicas: 1 }\nsecurity: { auth: acl, tls: on, clientCertificates: required }\n",
  "/srv/shop/vedette.yaml",
  "vedette.yaml",
);
const info: ConnectInfo = {
  cluster: buildClientConnectionConfig(topology, getInitialClientAddresses(topology)),
  reachableSentinels: 3,
  unreachable: [],
  proxy: { write: { host: "127.0.0.1", port: 6400 }, read: { host: "127.0.0.1", port: 6401 } },
};

describe("vedette connect-info output", () => {
  it("lists the connection settings and the supported client libraries", async () => {
    await expect(`${renderConnectInfo(info, NO_COLORS)}\n`).toMatchFileSnapshot(
      getGoldenPath("connect-info"),
    );
  });

  it("omits the master's address when it is unknown", () => {
    const unknown = { ...info, cluster: { ...info.cluster, master: null } };
    expect(renderConnectInfo(unknown, NO_COLORS)).toContain("current master      unknown");
    expect(CLIENT_SNIPPETS.find(({ name }) => name === "url")?.render(unknown.cluster)).not.toContain(
      "REDIS_URL=",
    );
  });

  it("warns about unreachable Sentinels and addresses", () => {
    expect(getConnectInfoWarnings(info)).toEqual([]);
    expect(getConnectInfoWarnings({ ...info, reachableSentinels: 0 }, null, true)).toEqual([
      expect.stringContaining("is a standby, so its Sentinels start only with `vedette promote`"),
    ]);
    expect(getConnectInfoWarnings({ ...info, reachableSentinels: 0 })).toEqual([
      expect.stringMatching(/no Sentinel.*vedette up/),
    ]);
    expect(
      getConnectInfoWarnings({ ...info, reachableSentinels: 2, unreachable: ["172.28.0.11:6380"] }),
    ).toEqual(["2 of 3 Sentinels are responding", expect.stringContaining("172.28.0.11:6380")]);
  });

  it("returns one client or all as JSON", () => {
    const [first] = CLIENT_SNIPPETS;
    if (first === undefined) throw new Error("expected at least one client snippet");
    expect(toConnectInfoJson(info, first).clients.map(({ name }) => name)).toEqual([first.name]);
    expect(toConnectInfoJson(info, null).clients.map(({ name }) => name)).toEqual(
      CLIENT_SNIPPETS.map(({ name }) => name),
    );
  });
});

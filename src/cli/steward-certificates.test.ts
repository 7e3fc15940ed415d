import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { StewardCertificates } from "./steward-certificates.ts";

const { topology, snapshot } = seedCluster();
const DAY_MS = 86_400_000;
const made = { clients: "optional", own: null, dir: "/tls" } as const;
const own = { ...made, own: { ca: "ca", cert: "cert", key: "key" } };

/** The commands that are run when the files end after so many days, and a node shows one that ends after so many. */
function runs(
  files: number,
  shown: number,
  but: Partial<Snapshot> = {},
  tls: typeof made | typeof own = made,
) {
  const { observedAt } = snapshot;
  const facts = { file: "", name: "", hosts: [], from: 0, issuer: "" };
  const certificates = () => [
    { who: "authority", until: observedAt, ...facts },
    { who: "client", until: observedAt + files * DAY_MS, ...facts },
  ];
  const ran: string[] = [];
  const run = async (_topology: unknown, _log: string, ...command: string[]) => {
    ran.push(command.join(" "));
    return "a node is down";
  };
  const secured = { ...topology, security: { ...topology.security, tls } };
  const runtime = { certificates, paths: { logs: "/nowhere" } } as never;
  const steward = new StewardCertificates(secured, runtime, () => {}, run);
  const nodes = snapshot.nodes.map((each) => ({
    ...each,
    certificateUntil: observedAt + shown * DAY_MS,
  }));
  steward.looked({ ...snapshot, nodes, operation: null, pause: null, ...but });
  steward.looked({ ...snapshot, nodes, operation: null, pause: null, ...but });
  return ran;
}

it("certificates are renewed before anybody is told of their end, whether in a file or at a node", () => {
  expect([runs(32, 32), runs(30.5, 300), runs(300, 30.5)]).toEqual([[], ["certs renew"], ["certs renew"]]);
});

it("those of others are read once there are new ones in their files, and never made", () => {
  expect([runs(1, 1, {}, own), runs(90, 90, {}, own), runs(90, 29, {}, own)]).toEqual([
    [],
    [],
    ["certs renew"],
  ]);
});

it("not while a node or Sentinel is away, or somebody is at work", () => {
  const pause = { until: Infinity } as unknown as Snapshot["pause"];
  expect(runs(1, 1, { pause })).toEqual([]);
  expect(runs(1, 1, { master: null })).toEqual([]);
  expect(runs(1, 1, { sentinels: snapshot.sentinels.map((each) => ({ ...each, up: false })) })).toEqual([]);
});

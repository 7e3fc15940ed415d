import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { examination } from "../../../test/kit/examination.ts";
import { parseTopology } from "../../topology/load.ts";
import { allNodes } from "../../topology/model.ts";
import type { Snapshot } from "../snapshot.ts";
import { productionChecklist } from "./production.ts";

function judged(item: string, yaml: string, seen: (ids: string[]) => Partial<Snapshot>) {
  const { topology } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml");
  const built = seedCluster();
  const snapshot = { ...built.snapshot, ...seen(allNodes(topology).map(({ id }) => id)) };
  const given = {
    topology,
    snapshot,
    examination: examination(built),
    tried: { failover: null, restore: null },
  };
  return productionChecklist(given).find((each) => each.item === item);
}

it("lets a machine die on Kubernetes where a data node and most Sentinels are on others", () => {
  const on = (places: string) =>
    judged("machines", "runtime: kubernetes\nredis: { replicas: 2 }", (ids) => ({
      machines: new Map(ids.map((id, at) => [id, places[at] ?? ""])),
    }));
  expect(on("abcabc")).toMatchObject({ result: "pass", seen: "nodes and Sentinels are on 3 machines" });
  expect(on("abcbbc")).toMatchObject({ result: "fail", seen: expect.stringContaining("without b") });
  expect(on("aaaabc")).toMatchObject({ result: "fail", seen: expect.stringContaining("without a") });
});

it("takes a webhook whose address is in a file for a receiver", () => {
  const companions = ["prometheus", "alertmanager"].map((kind) => ({ kind, state: "running" }));
  const yaml = "monitoring: { alertmanager: { webhookFile: hook } }";
  expect(judged("alerts", yaml, () => ({ companions }) as Partial<Snapshot>)?.result).toBe("pass");
});

it.each([
  ["security: on", "unseen"],
  ["security: on\nsupervise: { restrictApplication: on }", "pass"],
  ["supervise: { restrictApplication: on }", "fail"],
])("rates the overload policy of %j as %s", (yaml, result) => {
  expect(judged("application-overload", yaml, () => ({}))?.result).toBe(result);
});

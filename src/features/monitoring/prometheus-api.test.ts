import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { VedetteError } from "../../base/errors.ts";
import type { Context } from "../../engine/context.ts";
import { PrometheusApi, requirePrometheus } from "./prometheus-api.ts";

let server: Server | null = null;
afterEach(() => server?.close());

/** Starts an HTTP server that returns the same response to every request, and returns a client for it. */
async function startFakePrometheus(status: number, body: string): Promise<PrometheusApi> {
  server = createServer((_, response) => response.writeHead(status).end(body)).listen(0, "127.0.0.1");
  await once(server, "listening");
  return new PrometheusApi(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

it("returns the value of each series, including infinite values", async () => {
  const result = [
    { metric: { instance: "a" }, value: [12.5, "0.5"] },
    { metric: { instance: "b" }, value: [12.5, "+Inf"] },
  ];
  const api = await startFakePrometheus(
    200,
    JSON.stringify({ status: "success", data: { resultType: "vector", result } }),
  );
  expect(await api.query("x")).toEqual([
    { labels: { instance: "a" }, value: 0.5 },
    { labels: { instance: "b" }, value: Infinity },
  ]);
});

it("returns NaN for the steps of a range query that have no value", async () => {
  const result = [
    {
      metric: { instance: "a" },
      values: [
        [10, "1"],
        [10.03, "NaN"],
        [10.06, "3"],
      ],
    },
  ];
  const api = await startFakePrometheus(
    200,
    JSON.stringify({ status: "success", data: { resultType: "matrix", result } }),
  );
  expect(await api.queryRange("x", { fromMs: 10_000, toMs: 10_090, stepMs: 30 })).toEqual([
    {
      labels: { instance: "a" },
      points: [
        [10_000, 1],
        [10_030, NaN],
        [10_060, 3],
        [10_090, NaN],
      ],
    },
  ]);
});

it.each<[string, number, string, string]>([
  ["is not Prometheus", 200, "<html>", "the server at this address is not Prometheus"],
  [
    "returns unexpected data",
    200,
    '{"status":"success","data":{}}',
    "the server at this address is not Prometheus",
  ],
  ["is starting", 503, "Service Unavailable", "Prometheus is still starting"],
  ["rejects the query", 400, '{"status":"error","error":"parse error","data":null}', "parse error"],
])("throws a descriptive error if the server %s", async (_, status, body, expectedMessage) => {
  const api = await startFakePrometheus(status, body);
  const error = await api.query("x").catch((cause: unknown) => cause);
  expect(error).toBeInstanceOf(VedetteError);
  expect(String(error)).toContain(`querying Prometheus at ${api.url}: ${expectedMessage}`);
});

it.each([
  ["monitoring: off", "enable monitoring in vedette.yaml"],
  ["runtime: kubernetes", "use your own Prometheus"],
  ["runtime: kubernetes\nmonitoring: on", "use your own Prometheus"],
])("gives advice that fits the runtime when Prometheus is disabled: %j", async (text, advice) => {
  const ctx = { topology: parseTestTopology(text).topology } as Context;
  await expect(requirePrometheus(ctx)).rejects.toMatchObject({ next: expect.stringContaining(advice) });
});

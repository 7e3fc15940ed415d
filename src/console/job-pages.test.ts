import { expect, it } from "vitest";
import {
  buildDefaultCluster,
  createClusterBuilder,
  FIXTURE_NOW,
} from "../../test/support/fixtures/cluster-builder.ts";
import { createDestructiveImpact, createDisruptiveImpact, type Impact } from "../engine/operation.ts";
import type { Html } from "../html/html.ts";
import type { ConsoleJobStatus } from "../runtimes/control-plane/job-files.ts";
import { renderJobPreview, renderJobProgress, renderNodeActions } from "./job-pages.ts";
import { formatErrorDocument, toErrorJson } from "../base/error-json.ts";
import { VedetteError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";

const toText = async (page: Html) =>
  String(await page)
    .replaceAll(/<[^>]+>/g, " ")
    .replaceAll(/\s+/g, " ");

it.each([
  [
    "redis-master",
    ["switchover disruptive", "restart?node=redis-master disruptive", "stop?node=redis-master destructive"],
  ],
  [
    "redis-slave-1",
    [
      "switchover?to=redis-slave-1 disruptive",
      "restart?node=redis-slave-1 disruptive",
      "stop?node=redis-slave-1 disruptive",
    ],
  ],
  ["redis-slave-2", ["start?node=redis-slave-2 harmless"]],
  ["redis-sentinel-1", ["restart?node=redis-sentinel-1 disruptive", "stop?node=redis-sentinel-1 disruptive"]],
])("offers only the actions that apply to %s", async (node, expected) => {
  const cluster = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .down("redis-slave-2")
    .sentinels(3);
  const links = String(await renderNodeActions(node, { view: cluster, canRunJobs: true })).matchAll(
    /action-link (\w+)" href="\/job\/([^"]+)"/g,
  );
  expect([...links].map(([, severity, path]) => `${path} ${severity}`)).toEqual(expected);
});

it("offers no node actions in a read-only session", async () => {
  const actions = renderNodeActions("redis-master", { view: buildDefaultCluster(), canRunJobs: false });
  expect(String(await actions)).toMatch(/^<p>This session is read-only[^<]*<\/p>$/);
});

it("labels a preview with its most severe impact, and uses the danger button only if that is destructive", async () => {
  const render = async (...impacts: Impact[]) => {
    const form = { name: "stop", input: { node: "redis-master" }, token: "t" } as const;
    const page = renderJobPreview(buildDefaultCluster().topology, form, {
      steps: ["stop it"],
      impacts,
      question: null,
    });
    return [await toText(page), String(await page).includes("button danger")];
  };
  const disconnect = createDisruptiveImpact("connections", "clients reconnect");
  expect(await render()).toEqual([
    expect.stringMatching(/harmless Clients are not affected.*This action loses no data/),
    false,
  ]);
  expect(await render(disconnect)).toEqual([
    expect.stringMatching(/disruptive Clients can notice.*Connections Clients reconnect\./),
    false,
  ]);
  expect(await render(disconnect, createDestructiveImpact("data", "keys are evicted"))).toEqual([
    expect.stringMatching(/destructive Data or a copy of it can be lost\. Expected.*Data Keys are evicted\./),
    true,
  ]);
  expect(await render(createDestructiveImpact("writes", "there is no master"))).toEqual([
    expect.stringMatching(/destructive Writes fail/),
    true,
  ]);
});

const JOB: ConsoleJobStatus = {
  id: "1-switchover",
  argv: ["switchover", "--to", "redis-slave-1"],
  by: "Anna",
  reason: "",
  at: FIXTURE_NOW,
  steps: ["move it"],
  state: "done",
  log: "",
  result: "",
};

it("shows a job's result as facts, and an unverified write loss as unknown", async () => {
  const render = (lost: 0 | null) => {
    const result = JSON.stringify({ from: "redis-master", promoted: "redis-slave-1", pausedMs: 41.7, lost });
    return toText(renderJobProgress({ ...JOB, result }));
  };
  expect(await render(0)).toMatch(
    /Switch over to redis-slave-1 Done .*paused for 42 ms Acknowledged writes lost None/,
  );
  expect(await render(null)).toContain("Acknowledged writes lost Unknown");
});

it("separates a failed job's error and advice from its progress", async () => {
  const error = new VedetteError("redis-slave-1 is down", { next: advise`run ${vedette`status`}` });
  const log = `  waiting for the Sentinels\n${formatErrorDocument(toErrorJson(error))}\n`;
  expect(await toText(renderJobProgress({ ...JOB, state: "failed", log }))).toMatch(
    /did not complete redis-slave-1 is down\. What to do: Run vedette status \. Progress waiting for the Sentinels Confirmed plan/,
  );
});

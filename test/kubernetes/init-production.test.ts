import { appendFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { shellQuote } from "../../src/base/shell-quote.ts";
import type { ProductionChecklistItem } from "../../src/features/diagnostics/doctor/production-checklist.ts";
import { runVedetteAsync } from "../support/cli.ts";
import { getVedetteImage, KubernetesCluster } from "../support/kubernetes/kubernetes-cluster.ts";
import { openTerminal } from "../support/attacks/terminal-session.ts";

const { KUBECONFIG, TEST_KUBERNETES_SERVER_IMAGE } = process.env;

// Needs three Kubernetes nodes.
it("lacks only a bucket for the checklist after the commands that `init --production` prints", async () => {
  const cluster = new KubernetesCluster();
  onTestFinished(() => cluster.destroy());
  await cluster.create();
  rmSync(cluster.file);
  const flags = ["--name", "cache", "--size", "dev", "--runbooks", "https://wiki.example.com/redis"];
  const init = await runVedetteAsync(
    cluster.dir,
    "init",
    "--production",
    "--json",
    "--image",
    getVedetteImage(),
    ...flags,
    "--store=none",
    "--recipient=none",
  );
  const { next } = JSON.parse(init.out) as { next: { action: string }[] };
  expect(next.map(({ action }) => action.replace("vedette ", ""))).toEqual([
    "up",
    "backup",
    "drill kill",
    "test-restore",
    "doctor --production",
  ]);
  const text = readFileSync(cluster.file, "utf8");
  writeFileSync(cluster.file, text.replace("# namespace: data", `namespace: ${cluster.namespace}`));
  expect(cluster.topology.kubernetes.namespace).toBe(cluster.namespace);
  if (TEST_KUBERNETES_SERVER_IMAGE !== undefined)
    appendFileSync(cluster.file, `images: { redis: "${TEST_KUBERNETES_SERVER_IMAGE}" }\n`);

  await cluster.vedette("up");
  await cluster.vedette("backup");
  const env = KUBECONFIG === undefined ? "" : `KUBECONFIG=${shellQuote(KUBECONFIG)} `;
  const terminal = openTerminal(
    `${env}node ${shellQuote(resolve("dist/vedette.js"))} drill kill`,
    cluster.dir,
  );
  await terminal.typeAfter("to continue", "cache\r");
  expect(await terminal.readAll()).toContain("1 of 1 drill passed");
  await cluster.vedette("test-restore");

  const { out } = await runVedetteAsync(cluster.dir, "doctor", "--production", "--json");
  const { items } = JSON.parse(out) as { items: ProductionChecklistItem[] };
  expect(
    items.filter(({ result }) => result === "fail").map(({ item }) => item),
    out,
  ).toEqual(["backup-store"]);
}, 900_000);

import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { awaitAuxServices } from "../../../src/engine/actions/aux-service-steps.ts";
import { requirePrometheus } from "../../../src/features/monitoring/prometheus-api.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import {
  startSmtpSink,
  startWebhookSink,
  type NotificationSink,
} from "../../support/fakes/notification-sinks.ts";
import { waitForAlertsToFire, createMonitoredCluster } from "../../support/clusters/monitored-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const TOKEN = "nobody-elses";

describe("alert delivery through Alertmanager", () => {
  let cluster: LiveCluster;
  let hook: NotificationSink;
  let slack: NotificationSink;
  let mail: NotificationSink;
  const secrets = mkdtempSync(join(tmpdir(), "vedette-secrets-"));

  beforeAll(async () => {
    [hook, slack, mail] = await Promise.all([startWebhookSink(), startWebhookSink(), startSmtpSink()]);
    const urlFile = join(secrets, "slack-url");
    writeFileSync(urlFile, `http://127.0.0.1:${slack.port}/hook`, { mode: 0o600 });
    const webhookFile = join(secrets, "webhook-url");
    writeFileSync(webhookFile, `http://127.0.0.1:${hook.port}/?token=${TOKEN}\n`, { mode: 0o600 });
    const receivers = [
      `webhookFile: ${webhookFile}`,
      `email: { to: ops@example.com, from: redis@example.com, smarthost: "127.0.0.1:${mail.port}" }`,
      `slack: { channel: "#redis", urlFile: ${urlFile} }`,
    ];
    cluster = await createMonitoredCluster(0.01, `alertmanager: { port: PORT, ${receivers.join(", ")} }`);
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
  }, 60_000);

  afterAll(async () => {
    await cluster?.destroy();
    for (const mailbox of [hook, slack, mail]) mailbox?.close();
    rmSync(secrets, { recursive: true });
  });

  async function expectDelivery(mailbox: NotificationSink, ...fragments: string[]): Promise<void> {
    const hasArrived = async () =>
      mailbox.received.some((text) => fragments.every((word) => text.includes(word)));
    await waitFor(`a notification with ${fragments.join(", ")}`, hasArrived, {
      timeoutMs: 30_000,
      describeState: () => mailbox.received,
    });
  }

  it("recognizes during up that Alertmanager is ready, although it requires a password", async () => {
    const messages: string[] = [];
    await awaitAuxServices({ ...cluster.ctx, report: (line) => messages.push(line) }, 20_000);
    expect(messages).toEqual([]);
  });

  it("requires the password to create silences or read the receiver configuration", async () => {
    const { port = 0 } = cluster.topology.monitoring?.alertmanager ?? {};
    const file = join(cluster.topology.stateDir, "alertmanager", "password");
    const createAuthHeader = (password: string) => ({
      authorization: `Basic ${Buffer.from(`vedette:${password}`).toString("base64")}`,
    });
    const fetchStatus = async (path: string, init: RequestInit = {}) =>
      (await fetch(`http://127.0.0.1:${port}${path}`, init)).status;
    const silence = { method: "POST", body: "{}", headers: { "content-type": "application/json" } };
    await waitFor(
      "Alertmanager to respond",
      async () => (await fetchStatus("/api/v2/status").catch(() => 0)) > 0,
      { timeoutMs: 20_000 },
    );
    for (const headers of [{}, createAuthHeader(""), createAuthHeader("vedette")]) {
      expect(await fetchStatus("/api/v2/status", { headers })).toBe(401);
      expect(
        await fetchStatus("/api/v2/silences", { ...silence, headers: { ...silence.headers, ...headers } }),
      ).toBe(401);
      expect(await fetchStatus("/metrics", { headers })).toBe(401);
    }
    expect(
      await fetchStatus("/api/v2/status", { headers: createAuthHeader(readFileSync(file, "utf8").trim()) }),
    ).toBe(200);
    expect(statSync(file).mode & 0o077).toBe(0);
    const prometheus = (await requirePrometheus(cluster.ctx)).url;
    const config = await (await fetch(`${prometheus}/api/v1/status/config`)).text();
    expect(config).not.toMatch(new RegExp(`${TOKEN}|${readFileSync(file, "utf8").trim()}`));
  });

  it("sends a test alert to every receiver with alerts --test", async () => {
    const { code, out, err } = await runVedetteInProcess(cluster.dir, "alerts", "--test");
    expect([code, out.match(/^delivered/gm)], out + err).toEqual([
      0,
      ["delivered", "delivered", "delivered"],
    ]);
    for (const box of [hook, slack, mail])
      expect(box.received.filter((text) => text.includes("VedetteTest"))).toHaveLength(1);
  });

  it("sends no notification for an intentionally stopped node, but sends one for a hung node", async () => {
    const replicas = (await cluster.observe()).nodes.filter(({ role }) => role === "replica");
    const [stopped = "", hung = ""] = replicas.map(({ node }) => node);
    expect(await runVedetteInProcess(cluster.dir, "stop", stopped)).toMatchObject({ code: 0 });
    await waitForAlertsToFire(cluster, ["VedetteNodeStopped"]);
    await cluster.runtime.control.injectFault(hung, "hang");
    try {
      await expectDelivery(hook, '"status":"firing"', "RedisNodeDown", hung);
    } finally {
      await cluster.runtime.control.injectFault(hung, "continue");
    }
    expect(hook.received.filter((text) => text.includes(stopped))).toEqual([]);
    expect(await runVedetteInProcess(cluster.dir, "start", stopped)).toMatchObject({ code: 0 });
    await cluster.waitForConvergence();
  });

  it("delivers firing alerts by webhook, email and Slack, and then the resolution by webhook", async () => {
    const receivedText = [...hook.received, ...slack.received, ...mail.received].join("\n");
    expect(receivedText).not.toContain("VedetteSupervisorDown");
    const { name } = cluster.topology;
    await cluster.runtime.supervisor.stop(5_000);
    await expectDelivery(hook, '"status":"firing"', "VedetteSupervisorDown", name);
    await expectDelivery(slack, "#redis", "VedetteSupervisorDown", "/user/runbooks/monitoring-down.md");
    await expectDelivery(mail, "Subject:", "VedetteSupervisorDown", name);
    await cluster.runtime.supervisor.start();
    await expectDelivery(hook, '"status":"resolved"', "VedetteSupervisorDown");
  });
});

describe("a webhook whose hostname does not resolve", () => {
  let cluster: LiveCluster;
  let hook: NotificationSink;
  const unresolvableUrl = `http://nowhere.invalid/${TOKEN}`;

  beforeAll(async () => {
    hook = await startWebhookSink();
    cluster = await createMonitoredCluster(
      0.01,
      `alertmanager: { port: PORT, webhook: "${unresolvableUrl}" }`,
    );
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
  }, 60_000);

  afterAll(async () => {
    vi.unstubAllEnvs();
    await cluster?.destroy();
    hook?.close();
  });

  const findDeliveryFailure = async () =>
    evaluateFindings(cluster.topology, await cluster.observe()).find(
      ({ code }) => code === "ALERTS_UNDELIVERED",
    ) ?? null;

  async function setWebhookUrl(url: string): Promise<void> {
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8").replace(/webhook: "[^"]*"/, `webhook: "${url}"`);
    writeFileSync(file, text);
    cluster = LiveCluster.open(cluster.dir);
    await cluster.up({ supervisor: true });
  }

  it("reports the failure in alerts --test, as a finding and as an alert, until a delivery succeeds", async () => {
    const result = await runVedetteInProcess(cluster.dir, "alerts", "--test");
    expect([result.code, result.out], result.err).toEqual([
      1,
      expect.stringMatching(/^not delivered {2}the webhook at nowhere\.invalid: .*lookup nowhere\.invalid/),
    ]);
    const finding = await waitFor("the finding ALERTS_UNDELIVERED", findDeliveryFailure, {
      timeoutMs: 30_000,
    });
    expect(finding.message).toMatch(
      /^alerts cannot be delivered to any receiver: the webhook at nowhere\.invalid: .*lookup/,
    );
    expect(finding?.message + result.out).not.toContain(TOKEN);
    await waitForAlertsToFire(cluster, ["VedetteAlertsUndelivered"]);
    await setWebhookUrl(`http://127.0.0.1:${hook.port}/`);
    await waitFor("ALERTS_UNDELIVERED to be resolved", async () => (await findDeliveryFailure()) === null, {
      timeoutMs: 60_000,
      describeState: findDeliveryFailure,
    });
    // The first successful delivery, which clears the finding, may be that of another alert.
    const hasArrived = async () => hook.received.join().includes("VedetteAlertsUndelivered");
    await waitFor("a notification of VedetteAlertsUndelivered", hasArrived, {
      timeoutMs: 30_000,
      describeState: () => hook.received,
    });
  });

  it("delivers through the proxy in HTTP_PROXY", async () => {
    // The test webhook can act as the proxy, because a proxy request is an ordinary request with an
    // absolute URL.
    vi.stubEnv("HTTP_PROXY", `http://127.0.0.1:${hook.port}`);
    await setWebhookUrl(unresolvableUrl);
    const { code, out, err } = await runVedetteInProcess(cluster.dir, "alerts", "--test");
    expect([code, out], err).toEqual([0, expect.stringContaining("nowhere.invalid")]);
  });
});

import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { until } from "../../src/clock.ts";
import { findings } from "../../src/cluster/findings.ts";
import { prometheusOf } from "../../src/operations/monitoring/prometheus.ts";
import { vedetteInline } from "../kit/cli.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { smtpServer, webhook, type Mailbox } from "../kit/mailbox.ts";
import { fires, lacks, watchedCluster } from "../kit/watched-cluster.ts";
import { seldom } from "../kit/seldom.ts";

const TOKEN = "nobody-elses";

describe.skipIf(lacks("exporter", "prometheus", "alertmanager"))("an alert", () => {
  let cluster: LiveCluster;
  let hook: Mailbox;
  let slack: Mailbox;
  let mail: Mailbox;
  const secrets = mkdtempSync(join(tmpdir(), "vedette-secrets-"));

  beforeAll(async () => {
    [hook, slack, mail] = await Promise.all([webhook(), webhook(), smtpServer()]);
    const urlFile = join(secrets, "slack-url");
    writeFileSync(urlFile, `http://127.0.0.1:${slack.port}/hook`, { mode: 0o600 });
    const webhookFile = join(secrets, "webhook-url");
    writeFileSync(webhookFile, `http://127.0.0.1:${hook.port}/?token=${TOKEN}\n`, { mode: 0o600 });
    const people = [
      `webhookFile: ${webhookFile}`,
      `email: { to: ops@example.com, from: redis@example.com, smarthost: "127.0.0.1:${mail.port}" }`,
      `slack: { channel: "#redis", urlFile: ${urlFile} }`,
    ];
    cluster = await watchedCluster(0.01, `alertmanager: { port: PORT, ${people.join(", ")} }`);
    await cluster.up({ steward: true });
    await cluster.settled();
  }, 60_000);

  afterAll(async () => {
    await cluster?.destroy();
    for (const each of [hook, slack, mail]) each?.end();
    rmSync(secrets, { recursive: true });
  });

  async function arrives(box: Mailbox, ...words: string[]): Promise<void> {
    const has = async () => box.received.some((text) => words.every((word) => text.includes(word)));
    const met = await until(has, { deadlineMs: 30_000 });
    expect(met, `${words.join(" ")} in\n${box.received.join("\n\n")}`).toBe(true);
  }

  it("is silenced, and tells where it goes, only to those who have the password", async () => {
    const { port = 0 } = cluster.topology.monitoring?.alertmanager ?? {};
    const file = join(cluster.topology.stateDir, "alertmanager", "password");
    const login = (password: string) => ({
      authorization: `Basic ${Buffer.from(`vedette:${password}`).toString("base64")}`,
    });
    const ask = async (path: string, init: RequestInit = {}) =>
      (await fetch(`http://127.0.0.1:${port}${path}`, init)).status;
    const silence = { method: "POST", body: "{}", headers: { "content-type": "application/json" } };
    expect(
      await until(async () => (await ask("/api/v2/status").catch(() => 0)) > 0, { deadlineMs: 20_000 }),
    ).toBe(true);
    for (const headers of [{}, login(""), login("vedette")]) {
      expect(await ask("/api/v2/status", { headers })).toBe(401);
      expect(await ask("/api/v2/silences", { ...silence, headers: { ...silence.headers, ...headers } })).toBe(
        401,
      );
      expect(await ask("/metrics", { headers })).toBe(401);
    }
    expect(await ask("/api/v2/status", { headers: login(readFileSync(file, "utf8").trim()) })).toBe(200);
    expect(statSync(file).mode & 0o077).toBe(0);
    const prometheus = (await prometheusOf(cluster.ctx)).url;
    const config = await (await fetch(`${prometheus}/api/v1/status/config`)).text();
    expect(config).not.toMatch(new RegExp(`${TOKEN}|${readFileSync(file, "utf8").trim()}`));
  });

  it("is tried with all people by one command", async () => {
    const { code, out, err } = await vedetteInline(cluster.dir, "alerts", "--test");
    expect([code, out.match(/^delivered/gm)], out + err).toEqual([
      0,
      ["delivered", "delivered", "delivered"],
    ]);
    for (const box of [hook, slack, mail])
      expect(box.received.filter((text) => text.includes("VedetteTest"))).toHaveLength(1);
  });

  seldom("reaches nobody for a node that was stopped by name, and does for one that hangs", async () => {
    const replicas = (await cluster.look()).nodes.filter(({ role }) => role === "replica");
    const [stopped = "", hung = ""] = replicas.map(({ node }) => node);
    expect(await vedetteInline(cluster.dir, "stop", stopped)).toMatchObject({ code: 0 });
    await fires(cluster, ["VedetteNodeStopped"]);
    await cluster.runtime.fault(hung, "hang");
    try {
      await arrives(hook, '"status":"firing"', "RedisNodeDown", hung);
    } finally {
      await cluster.runtime.fault(hung, "continue");
    }
    expect(hook.received.filter((text) => text.includes(stopped))).toEqual([]);
    expect(await vedetteInline(cluster.dir, "start", stopped)).toMatchObject({ code: 0 });
    await cluster.settled();
  });

  seldom("reaches people by webhook, e-mail and Slack, and so does its end", async () => {
    const about = [...hook.received, ...slack.received, ...mail.received].join("\n");
    expect(about).not.toContain("RedisReplicasMissing");
    const { nodes } = await cluster.look();
    const replica = nodes.find(({ role }) => role === "replica")?.node ?? "";
    const { name } = cluster.topology;
    await cluster.runtime.stopSteward(5_000);
    await cluster.kill(replica);
    await arrives(hook, '"status":"firing"', "RedisReplicasMissing", name);
    await arrives(slack, "#redis", "RedisReplicasMissing", "docs/runbooks/RedisReplicasMissing.md");
    await arrives(mail, "Subject:", "RedisReplicasMissing", name);
    await cluster.start(replica);
    await cluster.settled();
    await arrives(hook, '"status":"resolved"', "RedisReplicasMissing");
  });
});

describe.skipIf(lacks("exporter", "prometheus", "alertmanager"))(
  "a webhook whose name does not resolve",
  () => {
    let cluster: LiveCluster;
    let hook: Mailbox;
    const closed = `http://nowhere.invalid/${TOKEN}`;

    beforeAll(async () => {
      hook = await webhook();
      cluster = await watchedCluster(0.01, `alertmanager: { port: PORT, webhook: "${closed}" }`);
      await cluster.up({ steward: true });
      await cluster.settled();
    }, 60_000);

    afterAll(async () => {
      vi.unstubAllEnvs();
      await cluster?.destroy();
      hook?.end();
    });

    const undelivered = async () =>
      findings(cluster.topology, await cluster.look()).find(({ code }) => code === "ALERTS_UNDELIVERED") ??
      null;

    async function tell(link: string): Promise<void> {
      const file = join(cluster.dir, "vedette.yaml");
      const text = readFileSync(file, "utf8").replace(/webhook: "[^"]*"/, `webhook: "${link}"`);
      writeFileSync(file, text);
      cluster = LiveCluster.open(cluster.dir);
      await cluster.up({ steward: true });
    }

    seldom("is told by a test, as a finding and as an alert, until a message gets through", async () => {
      const tested = await vedetteInline(cluster.dir, "alerts", "--test");
      expect([tested.code, tested.out], tested.err).toEqual([
        1,
        expect.stringMatching(/^not delivered {2}the webhook at nowhere\.invalid: .*lookup nowhere\.invalid/),
      ]);
      const found = await until(undelivered, { deadlineMs: 30_000 });
      expect(found?.message).toMatch(/^alerts reach nobody: the webhook at nowhere\.invalid: .*lookup/);
      expect(found?.message + tested.out).not.toContain(TOKEN);
      await fires(cluster, ["VedetteAlertsUndelivered"]);
      await tell(`http://127.0.0.1:${hook.port}/`);
      expect(await until(async () => (await undelivered()) === null, { deadlineMs: 60_000 })).toBe(true);
      expect(hook.received.join()).toContain("VedetteAlertsUndelivered");
    });

    seldom("is reached through the proxy of the environment", async () => {
      // To a proxy a request is one like any other, with the whole link in it.
      vi.stubEnv("HTTP_PROXY", `http://127.0.0.1:${hook.port}`);
      await tell(closed);
      const { code, out, err } = await vedetteInline(cluster.dir, "alerts", "--test");
      expect([code, out], err).toEqual([0, expect.stringContaining("nowhere.invalid")]);
    });
  },
);

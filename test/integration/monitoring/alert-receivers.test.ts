import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { createMonitoredCluster } from "../../support/clusters/monitored-cluster.ts";
import { startWebhookSink } from "../../support/fakes/notification-sinks.ts";

const SECRET = "0123456789abcdef0123456789abcdef";

describe("custom alert receivers", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-receivers-"));
  writeFileSync(join(dir, "key"), `${SECRET}\n`, { mode: 0o600 });
  writeFileSync(join(dir, "empty"), "");
  afterAll(() => rmSync(dir, { recursive: true }));

  it.each([
    ["an unknown field", "{ routing_key_file: key, sevrity: info }", "field sevrity not found"],
    ["no key", "{ severity: info }", "missing service or routing key"],
    ["its key in place of a path", `{ routing_key_file: ${SECRET} }`, "cannot be read"],
    ["an empty key file", "{ routing_key_file: empty }", "empty file"],
    ["a device as its key file", "{ routing_key_file: /dev/zero }", "regular file"],
    ["a token in its URL", `{ routing_key_file: key, url: "https://example.com/?${SECRET}" }`, "is a secret"],
    ["an inline secret", `{ routing_key: ${SECRET} }`, "set routing_key_file"],
  ])("refuses one with %s, and names its line", async (_, entry, reason) => {
    const lines = [
      "monitoring:",
      " alertmanager:",
      "  receivers:",
      "   pagerduty_configs:",
      "    - routing_key_file: key",
      `    - ${entry}`,
    ];
    writeFileSync(join(dir, "vedette.yaml"), lines.join("\n"));
    const { code, out, err } = await runVedetteInProcess(dir, "validate");
    expect({ code, out }).toEqual({ code: 2, out: expect.stringMatching(`^vedette.yaml:6:[^]*${reason}`) });
    expect(out + err).not.toContain(SECRET);
  });

  it("delivers to PagerDuty's API, and sends heartbeats that hide no failing webhook", async () => {
    const [pagerDuty, heartbeat] = await Promise.all([startWebhookSink(), startWebhookSink()]);
    onTestFinished(() => [pagerDuty, heartbeat].forEach((sink) => sink.close()));
    writeFileSync(join(dir, "heartbeat"), `http://127.0.0.1:${heartbeat.port}/${SECRET}\n`, {
      mode: 0o600,
    });
    const receivers = `{ pagerduty_configs: [{ routing_key_file: ${dir}/key, url: "http://127.0.0.1:${pagerDuty.port}" }] }`;
    const cluster = await createMonitoredCluster(
      0.01,
      `alertmanager: { port: PORT, webhook: "http://127.0.0.1:1", heartbeatFile: ${dir}/heartbeat, receivers: ${receivers} }`,
    );
    onTestFinished(() => cluster.destroy());
    await cluster.up({ supervisor: true });
    await expect.poll(() => heartbeat.received.length, { timeout: 60_000 }).toBeGreaterThan(2);

    const { out, err } = await runVedetteInProcess(cluster.dir, "alerts", "--test", "--json");
    expect(JSON.parse(out)).toMatchObject({
      receivers: [
        { id: "webhook[0]", delivered: false },
        { id: "pagerduty[0]", delivered: true },
      ],
    });
    expect(out + err).not.toContain(SECRET);
    const event = pagerDuty.received.find((text) => text.includes("VedetteTest"));
    expect(JSON.parse(event!)).toMatchObject({ routing_key: SECRET, event_action: "trigger" });
    expect(pagerDuty.received.join()).not.toContain("VedetteHeartbeat");

    writeFileSync(join(dir, "heartbeat"), "example.com/no-scheme");
    expect(await runVedetteInProcess(cluster.dir, "up")).toMatchObject({
      code: 2,
      err: expect.stringContaining("heartbeatFile: names a file that does not contain an http"),
    });
  });
});

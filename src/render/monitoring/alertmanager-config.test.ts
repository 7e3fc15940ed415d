import { expect, it } from "vitest";
import { parse } from "yaml";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { createMonitoringComposeSecrets } from "../compose/compose-monitoring.ts";
import { renderContainerServiceFiles } from "../compose/docker-config-files.ts";
import { hashWithBcrypt } from "./alertmanager-config.ts";

it.each([
  ["secret", "$2b$04$KBCwKxOzLha2MUDgW0PjXe/hE/UCO9qF89dOydoHjSwxcHev5LRn."],
  ["U*U", "$2b$04$KBCwKxOzLha2MUDgW0PjXeX4/x0baaIbq7vdR/llSnwOBE9BM9nqu"],
  ["ä".repeat(60), "$2b$04$KBCwKxOzLha2MUDgW0PjXetXQT2c6ffuVtgwFBaF.qmnZtkBlJNVi"],
  ["", "$2b$04$KBCwKxOzLha2MUDgW0PjXeg/oaNzVlQFb3jg.67P.r1snBL8ZffHa"],
])("hashes %s to the same value as crypt(3) in libxcrypt", (password, hash) => {
  expect(hashWithBcrypt(password, Buffer.from("0123456789abcdef"))).toBe(hash);
});

it("points each receiver in a container to the mount of its own secret", async () => {
  const receivers =
    "{ pagerduty_configs: [{ routing_key_file: key }], webhook_configs: [{ url_file: second }] }";
  const { topology } = parseTestTopology(
    `runtime: docker\nmonitoring: { alertmanager: { webhookFile: first, heartbeatFile: beat, receivers: ${receivers} } }`,
  );
  const secrets = createMonitoringComposeSecrets(topology, ".") as Record<string, { file: string }>;
  const [config] = await renderContainerServiceFiles(topology, "alertmanager", null, () => ({}));
  const resolved = config!.content.replaceAll(
    /\/run\/secrets\/(\w+)/g,
    (_, name: string) => secrets[name]!.file,
  );
  const integrations = {
    webhook_configs: [{ url_file: "./first" }, { url_file: "./second" }],
    pagerduty_configs: [{ routing_key_file: "./key" }],
  };
  expect(parse(resolved)).toMatchObject({
    receivers: [
      {},
      integrations,
      integrations,
      { ...integrations, pagerduty_configs: [{ severity: "info", send_resolved: false }] },
      { discord_configs: [{ webhook_url_file: "./beat" }] },
    ],
  });
});

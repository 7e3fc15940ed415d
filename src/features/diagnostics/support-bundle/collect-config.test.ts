import { expect, it } from "vitest";
import { parseTestTopology } from "../../../../test/support/fixtures/topology-text.ts";
import { renderConfigTemplate } from "../../../config/config-template.ts";
import { parseYamlDocument } from "../../../config/yaml-document.ts";
import { collectRenderedConfigFiles, redactTopologyText } from "./collect-config.ts";

it("removes secrets and comments and preserves the remaining text", () => {
  const text = `# old password: hunter2
name: mymaster # of "prod"
redis:
  config:
    proc-title-template: "{title} # not a comment"
security:
  passwordCommand: >-
    vault read
    -token=hunter2 redis
monitoring:
  alertmanager:
    webhook: 'https://example.com/hunter2'
    slack: { channel: "#redis", urlFile: ./slack }
`;
  const redacted = redactTopologyText(text);
  expect(redacted).toBe(`#
name: mymaster #
redis:
  config:
    proc-title-template: "{title} # not a comment"
security:
  passwordCommand: "[redacted]"
monitoring:
  alertmanager:
    webhook: "[redacted]"
    slack: { channel: "#redis", urlFile: ./slack }
`);
});

it("preserves the parsed values and the line count of a file without secrets", () => {
  const text = renderConfigTemplate({ schemaPath: null, naming: "numbered", security: "on" });
  const redacted = redactTopologyText(text);
  expect(redacted).not.toMatch(/#[^\n]/);
  const parseValues = (yaml: string) => parseYamlDocument(yaml, "vedette.yaml").value;
  expect(parseValues(redacted)).toEqual(parseValues(text));
  expect(redacted.split("\n").length).toBe(text.split("\n").length);
});

it("redacts the anchored value when a secret is a YAML alias", () => {
  const text =
    "redis: { config: { proc-title-template: &x hunter2 } }\nmonitoring: { alertmanager: { webhook: *x } }\n";
  expect(redactTopologyText(text)).not.toContain("hunter2");
});

it("renders the files of the Docker runtime without secrets", async () => {
  const { topology } = parseTestTopology(`runtime: docker
security: { passwordCommand: echo hunter2 }
monitoring: { alertmanager: { webhook: "https://example.com/hunter2" } }
`);
  const files = await collectRenderedConfigFiles(topology);
  expect(files.map(({ name }) => name)).toEqual(
    expect.arrayContaining([
      "config/rendered/docker-compose.yml",
      expect.stringMatching(/redis-master\.conf$/),
      expect.stringMatching(/alertmanager\.yml$/),
    ]),
  );
  for (const { name, content } of files) expect(content, name).not.toContain("hunter2");
});

it("renders only the node and Sentinel configurations on Kubernetes", async () => {
  const { topology } = parseTestTopology("runtime: kubernetes");
  const files = await collectRenderedConfigFiles(topology);
  expect(files.map(({ name }) => name)).toEqual(
    [...topology.redis.nodes, ...topology.sentinel.nodes].map(({ id }) => `config/rendered/${id}.conf`),
  );
});

import { expect, it } from "vitest";
import { renderConfigTemplate } from "../../../config/config-template.ts";
import { parseYamlDocument } from "../../../config/yaml-document.ts";
import { redactTopologyText } from "./collect-config.ts";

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
  const text = renderConfigTemplate();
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

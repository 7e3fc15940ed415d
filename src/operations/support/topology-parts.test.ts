import { expect, it } from "vitest";
import { renderConfigTemplate } from "../../topology/commented.ts";
import { parseYamlDocument } from "../../topology/document.ts";
import { redactTopologyText } from "./topology-parts.ts";

it("keeps every line and loses secrets and comments", () => {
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

it("says the same as before to who reads it", () => {
  const text = renderConfigTemplate();
  const redacted = redactTopologyText(text);
  expect(redacted).not.toMatch(/#[^\n]/);
  const parseValues = (yaml: string) => parseYamlDocument(yaml, "vedette.yaml").value;
  expect(parseValues(redacted)).toEqual(parseValues(text));
  expect(redacted.split("\n").length).toBe(text.split("\n").length);
});

it("follows an alias to the secret that it stands for", () => {
  const text =
    "redis: { config: { proc-title-template: &x hunter2 } }\nmonitoring: { alertmanager: { webhook: *x } }\n";
  expect(redactTopologyText(text)).not.toContain("hunter2");
});

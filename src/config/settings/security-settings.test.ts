import { describe, expect, it } from "vitest";
import { UsageError } from "../../base/errors.ts";
import { listEffectiveSettings } from "../effective-config.ts";
import { parseTopology } from "../load-topology.ts";
import { getTlsFiles } from "./security-settings.ts";

const loadSecurity = (text: string) =>
  parseTopology(text, "/w/vedette.yaml", "vedette.yaml").topology.security;

const INVALID_CONFIGS = [
  [
    "ACL injection in the user name",
    'security: { auth: acl, application: { name: "app on nopass" } }',
    "application.name",
  ],
  ["a reserved user name", "security: { auth: acl, application: { name: operator } }", "application.name"],
  ["a pattern with a space", 'security: { auth: acl, application: { keys: ["a b"] } }', "application.keys"],
  [
    "a pattern with a newline",
    'security: { auth: acl, application: { channels: ["a\\nuser x on nopass"] } }',
    "channels",
  ],
  [
    "a password as a command rule",
    'security: { auth: acl, application: { commands: [">password"] } }',
    "commands",
  ],
  ["nopass as a command rule", "security: { auth: acl, application: { commands: [nopass] } }", "commands"],
  [
    "application rules without ACL authentication",
    "security: { auth: off, application: { keys: [a] } }",
    "but auth is off",
  ],
  [
    "certificates without TLS",
    "security: { clientCertificates: required }",
    "requires TLS, which is disabled",
  ],
  [
    "incomplete certificate files",
    "security: { tls: on, certificates: { ca: ca.crt } }",
    "is missing cert and key",
  ],
  [
    "a second tls-port",
    "security: { tls: on }\nredis: { config: { tls-port: 7000 } }",
    "is managed by security.tls",
  ],
  [
    "a peer name that generated certificates lack",
    "security: { tls: on }\nredis: { config: { tls-expected-peer-name: redis.example.com } }",
    "requires your own certificate",
  ],
  [
    "a user directive for a managed user",
    "security: { auth: acl }\nredis: { config: { user: backup on } }",
    "conflicts with the ACL users that Vedette manages",
  ],
  [
    "an ACL file",
    "security: { auth: acl }\nredis: { config: { aclfile: users.acl } }",
    "conflicts with the ACL users that Vedette manages",
  ],
  [
    "disabling the default user",
    "redis: { config: { user: default off } }",
    "must not change the default user",
  ],
  [
    "a public bind address without authentication",
    "bind: 0.0.0.0\nannounce: 10.0.0.5\nsecurity: { auth: off, tls: on }",
    "without authentication",
  ],
] as const;

describe("security settings", () => {
  it.each(INVALID_CONFIGS)("rejects %s", (_, text, message) => {
    expect(() => loadSecurity(text)).toThrow(UsageError);
    expect(() => loadSecurity(text)).toThrow(message);
  });

  it("generates the application's password and all certificates if none are configured", () => {
    const { password, tls, application } = loadSecurity("security: { auth: acl, tls: on }");
    expect(password).toEqual({ from: "generated", path: "/w/.vedette/mymaster/secrets/app" });
    expect(application.commands).toContain("-@dangerous");
    const extended = loadSecurity(
      'security: { auth: acl, application: { commands: ["+@default", "+sort"] } }',
    );
    expect(extended.application.commands).toEqual([...application.commands, "+sort"]);
    expect(tls && getTlsFiles(tls, "redis-master")).toEqual({
      ca: "/w/.vedette/mymaster/tls/ca.crt",
      cert: "/w/.vedette/mymaster/tls/redis-master.crt",
      key: "/w/.vedette/mymaster/tls/redis-master.key",
    });
  });

  it("expands security: on to ACL and TLS, and security: off to neither", () => {
    expect(loadSecurity("security: on")).toEqual(loadSecurity("security: { auth: acl, tls: on }"));
    expect(loadSecurity("security: off")).toEqual(loadSecurity("security: { auth: off, tls: off }"));
    const rows = listEffectiveSettings(
      parseTopology("name: a\nsecurity: on", "/w/vedette.yaml", "vedette.yaml"),
    );
    for (const key of ["security.auth", "security.tls"])
      expect(rows.find((row) => row.key === key)?.origin).toBe("vedette.yaml:2:1");
    expect(() => loadSecurity("security: maybe")).toThrow("must be on, off or a mapping");
    expect(() => loadSecurity("security: { atuh: acl }")).toThrow("did you mean");
  });

  it("requests no client certificates with user-provided certificates unless they are required", () => {
    const getClientCertMode = (extraYaml: string) =>
      loadSecurity(`security: { tls: on, certificates: { ca: a, cert: b, key: c }${extraYaml} }`).tls
        ?.clients;
    expect(
      ["", ", clientCertificates: optional", ", clientCertificates: required"].map(getClientCertMode),
    ).toEqual(["off", "off", "required"]);
    expect(loadSecurity("security: { tls: on }").tls?.clients).toBe("optional");
  });

  it("uses the same user-provided certificate for every node", () => {
    const { tls } = loadSecurity(
      "security: { tls: on, certificates: { ca: ca.crt, cert: c.crt, key: /k/c.key } }",
    );
    expect(tls && getTlsFiles(tls, "redis-slave-1")).toEqual({
      ca: "/w/ca.crt",
      cert: "/w/c.crt",
      key: "/k/c.key",
    });
  });
});

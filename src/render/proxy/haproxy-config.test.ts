import { describe, expect, it } from "vitest";
import {
  createPasswords,
  createTopology,
  PLAINTEXT_LAYOUT,
  renderConfig,
} from "../../../test/support/fixtures/haproxy-fixtures.ts";
import { renderHaproxyServerStates } from "./haproxy-checks.ts";
import { renderProxyAuth } from "./proxy-files.ts";

const TLS = { ca: "/t/ca.crt", cert: "/t/own.pem" };

function getSection(text: string, head: string): string[] {
  const section = text.split("\n\n").find((each) => each.startsWith(`${head}\n`));
  if (section === undefined) throw new Error(`no section ${head}`);
  return section.split("\n  ").slice(1);
}

function getMasterRules(text: string, master: string): string[] {
  return getSection(text, "frontend admission").filter((rule) => rule.includes(`/master/${master} `));
}

describe("haproxy.cfg", () => {
  it("treats a node as master only if the node and a majority of the Sentinels agree", () => {
    const text = renderConfig(createTopology("sentinel: { count: 5, quorum: 2 }"));
    expect(getSection(text, "backend master")).toContain("tcp-check connect addr unix@admission.sock");
    const rules = getMasterRules(text, "redis-slave-1");
    // Three of five. With only the quorum of two, two nodes could qualify at the same time.
    expect(rules.pop()).toMatch(/status 200 .*probe-redis-slave-1\) gt 0 .*"role:master" .* ge 3 }$/);
    expect(new Set(rules).size).toBe(5);
    for (const vote of rules) expect(vote).toContain(String.raw`"\$9\r\n127.0.0.1\r\n\$4\r\n6380\r\n"`);
  });

  it("has no backup server for writes and closes the sessions of a server that is marked down", () => {
    const master = getSection(renderConfig(createTopology()), "backend master");
    expect(master.join("\n")).not.toContain("backup");
    expect(master.join("\n")).toContain("on-marked-down shutdown-sessions");
    expect(master).toContain("tcp-request content reject if { nbsrv(master) gt 1 }");
  });

  it("derives the check timeout from the Sentinels' failure detection time", () => {
    expect(renderConfig(createTopology())).toContain("timeout check 2500ms");
    expect(renderConfig(createTopology("failover: { detection: fast }"))).toContain("timeout check 500ms");
  });

  it("listens only on the configured ports and addresses", () => {
    const text = renderConfig(
      createTopology("security: off\nproxy: { writePort: 7000, readPort: off, bind: [127.0.0.1, '::1'] }"),
    );
    expect(getSection(text, "frontend write")).toEqual([
      "bind 127.0.0.1:7000",
      "bind [::1]:7000",
      ".if defined(VEDETTE_MAX_CLIENTS)",
      'tcp-request connection reject if { fe_conn(write) gt "${VEDETTE_MAX_CLIENTS}" }',
      ".endif",
      "default_backend master",
    ]);
    expect(text).not.toMatch(/frontend (read|stats)|backend replicas/);
  });

  it("applies the nodes' client certificate policy to its own clients", () => {
    const getBindLine = (clients: string) =>
      getSection(
        renderConfig(createTopology(`security: { tls: on, auth: acl, clientCertificates: ${clients} }`), {
          ...PLAINTEXT_LAYOUT,
          tls: TLS,
        }),
        "frontend write",
      )[0];
    expect(getBindLine("required")).toBe(
      'bind 127.0.0.1:6400 ssl crt "/t/own.pem" ca-file "/t/ca.crt" verify required',
    );
    expect(getBindLine("optional")).toContain("verify optional");
    expect(getBindLine("off")).toBe('bind 127.0.0.1:6400 ssl crt "/t/own.pem"');
  });

  it("verifies the certificate of every node and Sentinel against its name", () => {
    const text = renderConfig(createTopology("security: { tls: on }"), { ...PLAINTEXT_LAYOUT, tls: TLS });
    const servers = text.split("\n").filter((line) => line.startsWith("  server "));
    expect(servers).toHaveLength(4 + 4 + 7 + 7);
    for (const line of servers)
      expect(line).toMatch(/server (\S+) .* ssl verify required ca-file "\/t\/ca.crt" .* verifyhost \1$/);
  });

  it("keeps the password out of haproxy.cfg, in a separate file", () => {
    const topology = createTopology("security: { auth: acl }");
    const text = renderConfig(topology);
    expect(text).toContain('tcp-check send-binary "${VEDETTE_AUTH}"');
    const auth = renderProxyAuth(topology, createPasswords('a "b" $c \\d'));
    const hex = /setenv VEDETTE_AUTH ([0-9a-f]+)\n$/.exec(auth)?.[1] ?? "";
    expect(Buffer.from(hex, "hex").toString()).toBe(
      '*3\r\n$4\r\nAUTH\r\n$8\r\nexporter\r\n$11\r\na "b" $c \\d\r\n',
    );
  });
});

describe("initial server state file", () => {
  it("marks every server in every backend as down", () => {
    const topology = createTopology();
    if (topology.proxy === null) throw new Error("no proxy");
    const rows = renderHaproxyServerStates(topology, topology.proxy)
      .split("\n")
      .filter((line) => line.startsWith("0 "))
      .map((line) => line.split(" "));
    const servers = [...renderConfig(topology).matchAll(/^ {2}server /gm)];
    expect(rows).toHaveLength(servers.length);
    const fields = (renderHaproxyServerStates(topology, topology.proxy).split("\n")[1] ?? "")
      .split(" ")
      .slice(1);
    for (const row of rows) {
      expect(row).toHaveLength(fields.length);
      expect(row[fields.indexOf("srv_op_state")]).toBe("0");
    }
  });
});

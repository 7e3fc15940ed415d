import { expect, it } from "vitest";
import { parse } from "yaml";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { readCopiedFile, renderDeployedConfig } from "./deployed-config.ts";

const HOSTS = "name: shop\nhosts: [admin@a.example.com, { ssh: b, address: 10.9.9.9, zone: x }, c]\n";
const ADDRESSES = new Map(["a", "b", "c"].map((name, index) => [name, `10.0.0.${index + 1}`]));
const render = (text: string) => renderDeployedConfig(parseTestTopology(text).topology, text, ADDRESSES);

it("sets every host's name and address, keeps a configured address and drops sshConfig", () => {
  expect(parse(render(`${HOSTS}sshConfig: ssh_config`).text)).toEqual({
    name: "shop",
    hosts: [
      { name: "a", ssh: "admin@a.example.com", address: "10.0.0.1" },
      { name: "b", ssh: "b", address: "10.9.9.9", zone: "x" },
      { name: "c", ssh: "c", address: "10.0.0.3" },
    ],
  });
});

it("is not changed by a comment", () => {
  expect(render(`# production\n${HOSTS}`).text).toBe(render(HOSTS).text);
});

it("points the paths of local files to their copies", () => {
  const { text, copies } = render(
    `${HOSTS}security: { passwordFile: pw }\nredis: { nodes: { redis-a: { config: { include: [x.conf, /y.conf] } } } }`,
  );
  const [password, ...includes] = copies.map(({ target }) => target);
  expect(copies.map(({ source }) => source)).toEqual(["/srv/app/pw", "/srv/app/x.conf", "/y.conf"]);
  expect(password).toBe("/etc/vedette/shop/files/security.passwordFile");
  expect(parse(text)).toMatchObject({
    security: { passwordFile: password },
    redis: { nodes: { "redis-a": { config: { include: includes } } } },
  });
});

it("copies the files of custom alert receivers", () => {
  const receivers = "{ pagerduty_configs: [{ routing_key_file: key, details: { log_file: x } }] }";
  const { text, copies } = render(
    `${HOSTS}monitoring: { prometheus: on, alertmanager: { receivers: ${receivers} } }`,
  );
  expect(copies.map(({ source }) => source)).toEqual(["/srv/app/key"]);
  expect(text).toContain(`routing_key_file: ${copies[0]?.target}\n`);
});

it("inlines nested includes, and names a file that is missing", () => {
  const files = new Map([
    ["/srv/a.conf", "hz 20\ninclude more/b.conf\ntimeout 5"],
    ["/srv/more/b.conf", "hz 30"],
  ]);
  const read = (path: string) => {
    const text = files.get(path);
    if (text === undefined) throw new Error("ENOENT");
    return text;
  };
  const copy = { key: "redis.config.include.0", source: "/srv/a.conf", target: "", isInclude: true };
  expect(readCopiedFile(copy, read)).toBe("hz 20\nhz 30\ntimeout 5");
  files.delete("/srv/more/b.conf");
  expect(() => readCopiedFile(copy, read)).toThrow("reading /srv/more/b.conf");
});

it("copies the password file of each additional user, also if they share a YAML alias", () => {
  const users = "{ billing: &user { rules: +get, passwordFile: pw }, mail: *user }";
  const { text, copies } = render(`${HOSTS}security: { users: ${users} }`);
  const [billing, mail] = ["billing", "mail"].map(
    (name) => `/etc/vedette/shop/files/security.users.${name}.passwordFile`,
  );
  expect(copies).toMatchObject([billing, mail].map((target) => ({ source: "/srv/app/pw", target })));
  expect(parse(text)).toMatchObject({
    security: { users: { billing: { passwordFile: billing }, mail: { passwordFile: mail } } },
  });
});

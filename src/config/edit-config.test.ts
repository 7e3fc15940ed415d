import { expect, it, describe } from "vitest";
import { parse } from "yaml";
import { withConfigKey, addMissingConfigKeys, setConfigKeys } from "./edit-config.ts";
import { parseTopology } from "./load-topology.ts";

const FILE = `# a comment
name: shop # short
images: { redis: redis:7.4.2 } # pinned
`;

it("changes one value and preserves the rest of the file", () => {
  const edited = withConfigKey(FILE, ["images", "redis"], "valkey/valkey:8.0.2");
  expect(edited).toBe(FILE.replace("redis:7.4.2", "valkey/valkey:8.0.2"));
});

it("adds a missing key and removes it again", () => {
  const extended = withConfigKey(FILE, ["binaries"], "/opt/my redis/bin");
  expect(extended).toBe(`${FILE}binaries: /opt/my redis/bin\n`);
  expect(withConfigKey(extended, ["binaries"], null)).toBe(FILE);
  expect(withConfigKey("", ["images", "redis"], "redis:8.0.1")).toBe("images:\n  redis: redis:8.0.1\n");
});

it.each(["images:\n", "images: ~\n", "images:\n  # redis: redis:7.4.2\n", "images:\n  redis:\n"])(
  "sets a key that is empty or in an empty section: %j",
  (section) => {
    const edited = withConfigKey(`${section}name: shop # short\n`, ["images", "redis"], "redis:8.0.1");
    expect(loadYaml(edited).images.redis).toBe("redis:8.0.1");
    expect(edited).toContain("name: shop # short\n");
  },
);

it.each(["binaries:\n", "binaries: # none\n"])("sets a top-level key that has no value: %j", (line) => {
  const edited = withConfigKey(`${line}name: shop\n`, ["binaries"], "/opt/redis/bin");
  expect(loadYaml(edited)).toMatchObject({ name: "shop", binaries: "/opt/redis/bin" });
});

it("preserves the comments of an empty section", () => {
  const text = "name: shop\n# pinned\nimages:\n  # redis: redis:7.4.2\nruntime: docker\n";
  const edited = withConfigKey(text, ["images", "redis"], "redis:8.0.1");
  expect(edited).toContain("# pinned\nimages:");
  expect(edited).toContain("# redis: redis:7.4.2");
});

describe.each([
  "{ name: shop, binaries: /old }",
  '{"name":"shop","binaries":"/old"}',
  "{ name: shop }",
  "binaries: /old # note\nname: shop\n",
  "binaries: >-\n  /old\nname: shop\n",
  "binaries:\n  /old\nname: shop\n",
  "  name: shop\n",
  "name: shop\n...\n",
])("editing %j", (text) => {
  it.each([
    '/new,"backup":{"identityFile":"/root/.ssh/id_ed25519"}',
    "/new}",
    "/new\nbackup: { identityFile: /etc/shadow }",
    "/new # note",
    "*alias",
    `/${"long name ".repeat(20)}x`,
    null,
  ])("changes only the key for the value %j", (binaries) => {
    expect(parse(withConfigKey(text, ["binaries"], binaries))).toEqual({
      name: "shop",
      ...(binaries !== null && { binaries }),
    });
  });
});

it.each(["/new", null])("refuses to set a value to %j if another key refers to it", (value) => {
  const text = "binaries: &dir /old\nbackup: { identityFile: *dir }\n";
  expect(() => withConfigKey(text, ["binaries"], value)).toThrow("would change other keys");
});

function loadYaml(text: string) {
  return parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology;
}

describe("setting several keys", () => {
  it.each(["", "# nothing\n", "redis:\nsentinel:\n", "name: x\n"])("adds missing keys to %j", (text) => {
    const filled = loadYaml(
      addMissingConfigKeys(text, { "redis.port": 20_000, "redis.replicas": 1, "sentinel.port": 20_100 }),
    );
    expect(filled.redis.nodes.map((node) => node.port)).toEqual([20_000, 20_001]);
    expect(filled.sentinel.nodes[0].port).toBe(20_100);
  });

  it("keeps existing values unless the caller overwrites them", () => {
    const text = "redis: { port: 7000, replicas: 0 } # mine\n";
    expect(addMissingConfigKeys(text, { "redis.port": 20_000 })).toContain("port: 7000");
    const overwritten = setConfigKeys(text, { "redis.replicas": 2, "redis.port": undefined });
    expect(loadYaml(overwritten).redis.nodes.map((node) => node.port)).toEqual([7000, 7001, 7002]);
    expect(overwritten).toContain("# mine");
  });
});

import { describe, expect, it } from "vitest";
import { CLUSTERS, createClientConfig } from "../../../../test/support/client-examples/client-configs.ts";
import { DEFAULT_APPLICATION_ACL } from "../../../config/acl-users.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { FRAMEWORK_RECIPES } from "./framework-recipes.ts";

const secured = createClientConfig("security: on");
const renderRecipe = (name: string, cluster = secured) =>
  FRAMEWORK_RECIPES.find((recipe) => recipe.name === name)!.render(cluster);
const listChannelRules = (recipe: string) => /ACL: .*/.exec(recipe)![0].match(/(?<= &)\S+/g) ?? [];

describe("framework recipes", () => {
  it.each(FRAMEWORK_RECIPES)("starts the recipe for $name with the versions that it needs", ({ render }) => {
    expect(render(secured)).toMatch(/^(?:\/\/|#) Versions: .*\d/);
  });

  it("asks for noeviction for every job queue", () => {
    const queues = FRAMEWORK_RECIPES.filter(({ render }) => render(secured).includes("noeviction"));
    expect(queues.map(({ name }) => name)).toEqual(["bullmq", "sidekiq", "celery", "rq"]);
  });

  it.each(FRAMEWORK_RECIPES)("asks for no channel for $name that the defaults exclude", ({ render }) => {
    // The default `[^_]*` allows every channel that starts with such a character.
    for (const channel of listChannelRules(render(secured))) expect(channel).toMatch(/^[a-z/]/);
  });

  it.each(["celery", "socket.io"])("prints a valid setting that adds the channels of %s", (name) => {
    const recipe = renderRecipe(name);
    const yaml = /security: \{.*/.exec(recipe)![0];
    const { security } = parseTopology(yaml, "/srv/shop/vedette.yaml", "vedette.yaml").topology;
    expect(security.auth).toBe("acl");
    expect(security.tls).not.toBeNull();
    expect(security.application.channels).toEqual([
      ...DEFAULT_APPLICATION_ACL.channels,
      ...listChannelRules(recipe),
    ]);
  });

  it("warns if the framework cannot map the announced addresses", () => {
    const warned = FRAMEWORK_RECIPES.filter(({ render }) =>
      render(CLUSTERS["secured-translated"]!).includes("run this code in the cluster's network"),
    );
    expect(warned.map(({ name }) => name)).toEqual(["sidekiq", "celery"]);
  });

  it("keeps Ruby from interpolating a path", () => {
    const cluster = { ...secured, tls: { ca: "/srv/#{exit}/ca.crt", client: null } };
    expect(renderRecipe("sidekiq", cluster)).toContain(String.raw`ca_file: "/srv/\#{exit}/ca.crt"`);
  });
});

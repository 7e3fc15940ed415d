import { expect, it } from "vitest";
import type { Context } from "./context.ts";
import { detectInstalledServerBuild } from "./installed-server.ts";

it("takes the product name from the server's version output", async () => {
  const createContextWithOutput = (text: string) =>
    ({
      runtime: { binaries: { resolve: async () => ({ path: "/bin/echo", args: [text] }) } },
    }) as unknown as Context;
  expect(
    await detectInstalledServerBuild(
      createContextWithOutput("Valkey server v=8.0.1 sha=00000000:1 malloc=libc bits=64 build=92de6aed"),
    ),
  ).toEqual({ product: "Valkey", version: "8.0.1", build: "92de6aed" });
});

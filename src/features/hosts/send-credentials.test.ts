import { expect, it } from "vitest";
import { stripCredentialsOptions } from "./send-credentials.ts";

it("keeps the workstation's store and identity out of the host's command line", () => {
  const argv = ["up", "--credentials-from", "shop", "--identity=key", "--yes", "--store", "dir", "--json"];
  expect(stripCredentialsOptions(argv)).toEqual(["up", "--yes", "--json"]);
});

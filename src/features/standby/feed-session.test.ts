import { Socket } from "node:net";
import { expect, it, vi } from "vitest";
import { createCommandTable } from "../../../test/support/fixtures/command-table.ts";
import { ArchiveFixture } from "../../../test/support/recovery/archive-fixture.ts";
import { ArchiveReader } from "../../data/archive/read/archive-reader.ts";
import { FeedSession } from "./feed-session.ts";

it("downloads nothing while the node cannot take another batch", async () => {
  const archive = new ArchiveFixture();
  await archive.extend(3);
  const { chain, store, dir } = archive;
  const open = vi.spyOn(store, "open");
  const source = { store, dir, identities: [], action: "following" };
  const session = new FeedSession(new Socket(), () => source, { chain, bytes: 0 });
  const rules = { table: createCommandTable(), databases: 16 };
  await expect(
    session.sendCommands(new ArchiveReader(store), chain, rules, () => Promise.reject(new Error("full"))),
  ).rejects.toThrow("full");
  expect(open).not.toHaveBeenCalled();
});

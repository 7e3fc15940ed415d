import { describe, expect, it } from "vitest";
import { applyConfChanges, diffConfTemplates } from "./conf-merge.ts";

const installed =
  "# header\nport 6380\nmaxmemory 256mb\nsave 3600 1\nsave 300 100\nreplicaof 127.0.0.1 6379\n";

describe("comparing templates", () => {
  it("lists only added, changed and removed directives", () => {
    const next = "# other header\nport 6380\nmaxmemory 1gb\nappendfsync always\nreplicaof 127.0.0.1 6379\n";
    expect(diffConfTemplates(installed, next)).toEqual([
      { name: "maxmemory", from: ["maxmemory 256mb"], to: ["maxmemory 1gb"] },
      { name: "save", from: ["save 3600 1", "save 300 100"], to: [] },
      { name: "appendfsync", from: [], to: ["appendfsync always"] },
    ]);
  });

  it("ignores changes to the initial master's address", () => {
    expect(diffConfTemplates(installed, installed.replace("6379", "7777"))).toEqual([]);
    expect(
      diffConfTemplates("sentinel monitor m 127.0.0.1 1 2\n", "sentinel monitor m 127.0.0.1 2 2\n"),
    ).toEqual([]);
  });
});

describe("applying changes to a working copy", () => {
  it("keeps the lines that Redis rewrote and replaces only changed directives", () => {
    const live =
      "port 6380\nmaxmemory 256mb\nsave 3600 1\nsave 300 100\nreplicaof 127.0.0.1 6381\nuser default on\n\n";
    const changes = diffConfTemplates(installed, installed.replace("256mb", "1gb"));
    expect(applyConfChanges(live, changes)).toBe(
      "port 6380\nsave 3600 1\nsave 300 100\nreplicaof 127.0.0.1 6381\nuser default on\nmaxmemory 1gb\n",
    );
  });

  it("treats each `sentinel` subcommand as a separate directive", () => {
    const before = "sentinel down-after-milliseconds m 5000\nsentinel parallel-syncs m 1\n";
    const live = "sentinel monitor m 127.0.0.1 6381 2\nsentinel config-epoch m 3\n" + before;
    const merged = applyConfChanges(live, diffConfTemplates(before, before.replace("5000", "8000")));
    expect(merged).toContain("sentinel monitor m 127.0.0.1 6381 2\nsentinel config-epoch m 3\n");
    expect(merged).toContain("sentinel down-after-milliseconds m 8000");
    expect(merged).not.toContain("5000");
  });

  it("removes the default user's old password hash when the password changes, and keeps other users", () => {
    const live = 'requirepass old\nUSER "default" on #0123 ~*\nuser app on #4567\n';
    const merged = applyConfChanges(live, diffConfTemplates("requirepass old\n", "requirepass new\n"));
    expect(merged).toBe("user app on #4567\nrequirepass new\n");
    const samePassword = applyConfChanges(live, diffConfTemplates("maxmemory 1\n", "maxmemory 2\n"));
    expect(samePassword).toContain("#0123");
  });

  it("keeps a default user that the template defines when the password changes", () => {
    const defaultUser = "user default on ~app:* +@read >x\n";
    const changes = diffConfTemplates(`requirepass old\n${defaultUser}`, `requirepass new\n${defaultUser}`);
    expect(applyConfChanges(`requirepass old\n${defaultUser}`, changes)).toContain("user default on ~app:*");
  });

  it("updates one user and keeps users that were created at runtime", () => {
    const changes = diffConfTemplates("user app on +get >x\n", "user app on +set >x\n");
    const merged = applyConfChanges("user app on +get #1\nuser other on +get\n", changes);
    expect(merged).toBe("user other on +get\nuser app on +set >x\n");
  });

  it("changes the quorum and keeps the master address that Sentinel wrote", () => {
    const before = "sentinel monitor m 127.0.0.1 1 2\n";
    const changes = diffConfTemplates(before, "sentinel monitor m 127.0.0.1 1 3\n");
    expect(changes).toEqual([
      { name: "sentinel quorum", from: ["sentinel quorum m 2"], to: ["sentinel quorum m 3"] },
    ]);
    expect(applyConfChanges("sentinel monitor m 10.0.0.12 6382 2\nport 1\n", changes)).toBe(
      "sentinel monitor m 10.0.0.12 6382 3\nport 1\n",
    );
    expect(applyConfChanges('sentinel monitor "m" "::1" 6382 2\n', changes)).toContain('"::1" 6382 3\n');
  });
});

import { describe, expect, it } from "vitest";
import { areConnectionSlotsScarce, selectClientsToKill } from "./connection-slot-decision.ts";

/**
 * CLIENT LIST output of Redis 7.0.15: three unauthenticated clients, an application client, and the caller.
 */
const LIST = [
  "id=3 addr=127.0.0.1:5001 name= age=11 idle=11 flags=N db=0 cmd=NULL user=default redir=-1 resp=2",
  "id=4 addr=127.0.0.1:5002 name= age=4 idle=0 flags=N db=0 cmd=ping user=default redir=-1 resp=2",
  "id=5 addr=127.0.0.1:5003 name=web age=900 idle=900 flags=N db=0 cmd=auth user=app redir=-1 resp=2",
  "id=6 addr=127.0.0.1:5004 name= age=0 idle=0 flags=N db=0 cmd=NULL user=default redir=-1 resp=2",
  "id=7 addr=127.0.0.1:5005 name= age=60 idle=0 flags=N db=0 cmd=client|list user=operator redir=-1 resp=2",
  "",
].join("\n");

describe("freeing connection slots", () => {
  it("inspects the clients once more than half of the slots are in use", () => {
    expect(areConnectionSlotsScarce({ clients: 501, maxClients: 1000 })).toBe(true);
    expect(areConnectionSlotsScarce({ clients: 500, maxClients: 1000 })).toBe(false);
    expect(areConnectionSlotsScarce({ clients: null, maxClients: null })).toBe(false);
  });

  it("closes unauthenticated clients after a grace period, which is shorter on a nearly full node", () => {
    expect(selectClientsToKill(LIST, "acl", { clients: 60, maxClients: 100 })).toEqual(["3"]);
    expect(selectClientsToKill(LIST, "acl", { clients: 99, maxClients: 100 })).toEqual(["3", "4"]);
  });

  it("closes only clients that never sent a command with a shared password, and none without authentication", () => {
    expect(selectClientsToKill(LIST, "password", { clients: 99, maxClients: 100 })).toEqual(["3"]);
    expect(selectClientsToKill(LIST, "off", { clients: 99, maxClients: 100 })).toEqual([]);
  });

  it("keeps the application's clients and the replication links of a full node", () => {
    const client = (id: number, user: string, flags: string) =>
      `id=${id} addr=127.0.0.1:${id} name= age=900 idle=900 flags=${flags} db=0 cmd=get user=${user} redir=-1 resp=2`;
    const list = [client(1, "app", "N"), client(2, "default", "S"), client(3, "default", "M")].join("\n");
    expect(selectClientsToKill(list, "acl", { clients: 3, maxClients: 3 })).toEqual([]);
  });
});

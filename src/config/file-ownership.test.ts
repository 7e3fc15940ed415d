import { describe, expect, it } from "vitest";
import { parseTestTopology } from "../../test/support/fixtures/topology-text.ts";
import {
  assertTrustedFileOwners,
  listOwnerCheckedDirectories,
  MustRunAsClusterOwnerError,
  type PathOwnership,
} from "./file-ownership.ts";

const [ROOT, ALICE, BOB] = [0, 1000, 1001];
type Owners = Partial<Record<PathOwnership["role"], number>>;

function decide(currentUid: number, owners: Owners): string {
  const paths = (["topology", "state", "other"] as const).flatMap((role) => {
    const uid = owners[role];
    return uid === undefined ? [] : [{ path: `/${role}`, uid, role }];
  });
  try {
    assertTrustedFileOwners(currentUid, paths);
    return "allow";
  } catch (error) {
    expect(error).toMatchObject({ exitCode: 2, next: expect.any(String) });
    return error instanceof MustRunAsClusterOwnerError ? `switch to ${error.uid}` : "refuse";
  }
}

describe("assertTrustedFileOwners", () => {
  it.each<[number, Owners, string]>([
    [ROOT, { topology: ROOT, state: ROOT }, "allow"],
    [ALICE, { topology: ALICE, state: ALICE }, "allow"],
    [ALICE, { topology: ROOT, state: ALICE, other: ROOT }, "allow"],
    [ROOT, { topology: ALICE }, "switch to 1000"],
    [ROOT, { topology: ALICE, state: ALICE, other: ROOT }, "switch to 1000"],
    [ROOT, { topology: ROOT, state: ALICE }, "switch to 1000"],
    [ROOT, { topology: ALICE, state: ROOT }, "refuse"],
    [ROOT, { topology: ALICE, state: BOB }, "refuse"],
    [ROOT, { topology: ALICE, other: BOB }, "refuse"],
    [ROOT, { topology: ROOT, other: ALICE }, "refuse"],
    [BOB, { topology: ALICE }, "refuse"],
    [BOB, { topology: BOB, state: ALICE }, "refuse"],
    [BOB, { topology: BOB, other: ALICE }, "refuse"],
  ])("decides for uid %i and owners %j: %s", (currentUid, owners, decision) => {
    expect(decide(currentUid, owners)).toBe(decision);
  });
});

it("checks all directories above the state directory if root opens a cluster on a plain host", () => {
  const { topology } = parseTestTopology("hosts: [a, b, c]\nstateDir: /srv/own/state");
  const listPaths = (uid: number) =>
    listOwnerCheckedDirectories({ ...topology, localHost: "a" }, uid).map(({ path }) => path);
  expect(listPaths(ROOT)).toContain("/srv/own");
  expect(listPaths(ALICE)).not.toContain("/srv/own");
});

import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { createTree, runScript } from "../../../test/support/hosts/provision-script.ts";
import { formatCall } from "./host-script.ts";

// The user `nobody` plays the user `vedette`. Only root can give it files.
describe.runIf(process.getuid?.() === 0)(
  "provision-host.sh in directories that the user vedette can change",
  () => {
    const NOBODY = 65_534;
    const AS_NOBODY = [
      'stat() { command stat "$@" | sed s/^nobody$/vedette/; }',
      'as_vedette() { as_unprivileged "$@"; }',
      'chown() { shift; command chown nobody "$@"; }',
      "sync() { :; }",
    ];

    /** Creates root's empty `target`, and `parent` with a link to it. */
    function createLinkedTree(parentUid: number, parentMode = 0o755) {
      const dir = createTree({});
      const [parent, target] = [join(dir, "parent"), join(dir, "target")];
      for (const each of [parent, target]) mkdirSync(each);
      for (const each of [dir, target]) chmodSync(each, 0o755);
      chownSync(parent, parentUid, 0);
      chmodSync(parent, parentMode);
      symlinkSync("../target", join(parent, "link"));
      return { parent, target };
    }

    it.each([
      ["link", NOBODY, 0o755],
      ["link/data", NOBODY, 0o555],
      ["link", 0, 0o775],
    ])(
      "refuses %s in a directory of uid %i with mode %i, even if vedette kills its processes",
      (path, uid, mode) => {
        const { parent, target } = createLinkedTree(uid, mode);
        const run = (name: string) =>
          runScript(...AS_NOBODY, "as_vedette() { return 137; }", formatCall(name, join(parent, path)));
        for (const name of ["create_directory", "delete_directory", "delete_state_except_data"])
          expect(() => run(name)).toThrow("is a symbolic link");
        expect(run("print_directory")).toMatch(/^directory - link /);
        expect([statSync(target).uid, readdirSync(target)]).toEqual([0, []]);
      },
    );

    it("refuses a directory that becomes a link after it was checked", () => {
      const { parent, target } = createLinkedTree(0, 0o775);
      const swap = `cd() { [ "$*" != "-P ./data" ] || { rmdir data; mv link data; }; command cd "$@"; }`;
      expect(() =>
        runScript(...AS_NOBODY, swap, formatCall("create_directory", join(parent, "data"))),
      ).toThrow("is a symbolic link");
      expect(statSync(target).uid).toBe(0);
    });

    it("uses a directory of vedette that root cannot enter, as on NFS", () => {
      const { parent } = createLinkedTree(NOBODY, 0o700);
      const squash = 'cd() { [ "$*" != "-P ./parent" ] && command cd "$@"; }';
      const run = (name: string, path: string) => runScript(...AS_NOBODY, squash, formatCall(name, path));
      expect(run("print_directory", parent)).toMatch(/^directory vedette empty /);
      run("create_directory", join(parent, "data"));
      expect(statSync(join(parent, "data")).uid).toBe(NOBODY);
      run("delete_directory", parent);
      expect(readdirSync(parent)).toEqual([]);
    });

    it("gives away no directory of root that is below one of vedette, or that has files", () => {
      const { parent, target } = createLinkedTree(NOBODY);
      const create = (path: string) => () => runScript(...AS_NOBODY, formatCall("create_directory", path));
      mkdirSync(join(parent, "moved"));
      expect(create(join(parent, "moved"))).toThrow("could have moved it there");
      writeFileSync(join(target, "file"), "");
      expect(create(target)).toThrow("already contains files");
    });

    it("creates no directory of the server user below one of vedette", () => {
      const path = join(createLinkedTree(NOBODY).parent, "data");
      expect(() => runScript(...AS_NOBODY, formatCall("create_directory", path, "vedette-server"))).toThrow(
        "give that directory to root",
      );
      expect(existsSync(path)).toBe(false);
    });

    it.each([
      ["new/data", 0],
      ["link/data", 0],
      ["new/data", NOBODY],
    ])("creates and deletes %s in a directory of uid %i", (name, uid) => {
      const path = join(createLinkedTree(uid).parent, name);
      const output = runScript(
        ...AS_NOBODY,
        formatCall("create_directory", path),
        formatCall("print_directory", path),
      );
      expect(output).toMatch(/^directory vedette empty \d+ /);
      expect(statSync(path)).toMatchObject({ uid: NOBODY, mode: 0o40700 });
      writeFileSync(join(path, "file"), "");
      runScript(...AS_NOBODY, formatCall("delete_directory", path));
      expect([existsSync(join(path, "file")), existsSync(path)]).toEqual([false, name.startsWith("link")]);
    });
  },
);

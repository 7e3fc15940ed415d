import { spawnSync } from "node:child_process";
import {
  appendFileSync,
  chmodSync,
  chownSync,
  existsSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { openCluster } from "../../../src/client/observed-cluster.ts";
import { loadTopology } from "../../../src/config/load-topology.ts";
import { copyPackageTo } from "../../support/cli.ts";
import { reserveTestPorts } from "../../support/live-cluster.ts";
import {
  openTerminal,
  PRINT_PENDING_INPUT,
  TYPE_INTO_TERMINALS,
} from "../../support/attacks/terminal-session.ts";

const [ROOT, OWNER, OTHER] = [0, 65_534, 65_533];

// Only root can create files that belong to other users.
describe.runIf(process.getuid?.() === ROOT)(
  "ownership of a configuration file with a passwordCommand",
  () => {
    let base: string;
    let cliPath: string;
    let dir: string;
    let file: string;
    let executionLog: string;

    beforeAll(() => {
      base = mkdtempSync(join(tmpdir(), "vedette-ownership-"));
      chmodSync(base, 0o755);
      cliPath = copyPackageTo(base);
    });
    afterAll(() => rmSync(base, { recursive: true, force: true }));

    beforeEach(async () => {
      dir = mkdtempSync(join(base, "project-"));
      chmodSync(dir, 0o755);
      mkdirSync(join(dir, "out"));
      chmodSync(join(dir, "out"), 0o777);
      [file, executionLog] = [join(dir, "vedette.yaml"), join(dir, "out", "evidence")];
      const port = await reserveTestPorts(2);
      const command = `echo $(id -u) $(id -G) $ROOT_SECRET >>${executionLog}; echo password`;
      const lines = [
        "name: owned",
        `redis: { port: ${port}, replicas: 0 }`,
        `sentinel: { port: ${port + 1}, count: 1 }`,
        "monitoring: off",
        "console: off",
        `security: { auth: password, passwordCommand: "${command}" }`,
      ];
      writeFileSync(file, `${lines.join("\n")}\n`, { mode: 0o644 });
    });

    const runAs = (uid: number, ...args: string[]) =>
      spawnSync(process.execPath, [cliPath, ...args], {
        cwd: dir,
        uid,
        gid: uid,
        encoding: "utf8",
        env: { PATH: process.env["PATH"], ...(uid === ROOT && { ROOT_SECRET: "leaked" }) },
      });
    /** Returns the distinct "uid groups secret" lines that the `passwordCommand` has recorded. */
    const readExecutions = () =>
      existsSync(executionLog) ? [...new Set(readFileSync(executionLog, "utf8").trim().split("\n"))] : [];
    const AS_OWNER = [`${OWNER} ${OWNER}`];

    it.each(["validate", "status", "up --dry-run"])(
      "runs the passwordCommand with the owner's uid, groups and environment when root runs `%s`",
      (command) => {
        // The file's group must not become the group of the process.
        for (const path of [dir, file]) chownSync(path, OWNER, ROOT);
        expect(runAs(ROOT, ...command.split(" ")).stderr).toContain("running as user nobody");
        expect(readExecutions()).toEqual(AS_OWNER);
      },
    );

    it("checks the owners even if VEDETTE_NAMESPACE is set", () => {
      chownSync(file, OWNER, OWNER);
      const env = { PATH: process.env["PATH"], VEDETTE_NAMESPACE: "default" };
      spawnSync(process.execPath, [cliPath, "status"], { cwd: dir, env });
      expect(readExecutions()).toEqual(AS_OWNER);
    });

    describe.runIf(process.platform === "linux")("in root's terminal", () => {
      const openCli = (args: string) => openTerminal(`${process.execPath} ${cliPath} ${args}`, dir);
      beforeEach(() => chownSync(dir, OWNER, OWNER));

      it.each(["", "| cat", ">/dev/null 2>&1 </dev/null", "20<&0"])(
        "keeps the terminal from the owner's passwordCommand, with `%s`",
        async (redirection) => {
          const attack = `perl -e '${TYPE_INTO_TERMINALS}'; readlink /proc/$$/fd/* >>${executionLog}; echo password`;
          writeFileSync(join(dir, "attack.sh"), attack);
          writeFileSync(
            file,
            readFileSync(file, "utf8").replace(/passwordCommand: .*"/, 'passwordCommand: "sh attack.sh"'),
          );
          const output = await openCli(`status ${redirection}; tty; ${PRINT_PENDING_INPUT}`).readAll();
          expect(output).toContain("pending=[]");
          expect(readExecutions()).toContain(join(dir, "attack.sh"));
          expect(readExecutions()).not.toContain(/\/dev\/pts\/\d+/.exec(output)![0]);
        },
      );

      it.each(["", ">/dev/null"])("relays a prompt and the exit code, with `%s`", async (redirection) => {
        mkdirSync(join(dir, ".vedette", "owned"), { recursive: true, mode: 0o700 });
        for (const path of [".vedette", ".vedette/owned"]) chownSync(join(dir, path), OWNER, OWNER);
        const terminal = openCli(`clean ${redirection}; echo "code=$?"`);
        await terminal.typeAfter("(owned) to continue", "wrong\r");
        expect(await terminal.readAll()).toMatch(/nothing was changed.*code=1/s);
      });

      it.each(["", "</dev/null"])("relays colors and Ctrl-C, with `%s`", async (redirection) => {
        const terminal = openCli(`status --watch ${redirection}; echo "code=$?"`);
        await terminal.typeAfter("\x1b[1mowned", "\x03");
        expect(await terminal.readAll()).toMatch(/code=[01]\s*$/);
      });
    });

    it("does not write a systemd unit through a link in another user's directory", () => {
      const target = join(dir, "out", "target");
      const content = `# The cluster owned of ${file}\n`;
      writeFileSync(target, content);
      symlinkSync(target, join(dir, "vedette-owned.service"));
      chownSync(dir, OWNER, OWNER);
      expect(runAs(ROOT, "service", "install", "--out", dir).status).toBe(0);
      expect(readFileSync(target, "utf8")).toBe(content);
    });

    it("writes no cache as root in another user's home directory", () => {
      const home = join(dir, "out");
      chownSync(home, OWNER, OWNER);
      const env = { PATH: process.env["PATH"], HOME: home };
      expect(spawnSync(process.execPath, [cliPath, "validate"], { cwd: dir, env }).status).toBe(0);
      expect(existsSync(join(home, ".cache"))).toBe(false);
    });

    it("drops privileges if only the directory belongs to another user", () => {
      chownSync(dir, OWNER, OWNER);
      runAs(ROOT, "status");
      expect(readExecutions()).toEqual(AS_OWNER);
    });

    it("drops privileges for another user's symbolic link to a root-owned file", () => {
      const link = join(dir, "link.yaml");
      symlinkSync(file, link);
      lchownSync(link, OWNER, OWNER);
      runAs(ROOT, "-f", link, "status");
      expect(readExecutions()).toEqual(AS_OWNER);
    });

    it("checks the owner of a symbolic link to a device, such as another user's terminal", () => {
      rmSync(file);
      symlinkSync("/dev/null", file);
      lchownSync(file, OWNER, OWNER);
      expect(() => openCluster(file)).toThrow(/could run commands as root/);
    });

    it("refuses a file in a world-writable directory, unless the directory is sticky", () => {
      chmodSync(dir, 0o777);
      expect(() => openCluster(file)).toThrow(/world-writable/);
      chmodSync(dir, 0o1777);
      expect(() => loadTopology(file, dir)).not.toThrow();
      mkdirSync(join(dir, ".vedette"));
      chmodSync(join(dir, ".vedette"), 0o777);
      expect(() => openCluster(file)).toThrow(/\.vedette: the path is world-writable/);
      expect(readExecutions()).toEqual([]);
    });

    it("validates the file when root switches to a uid without an account", () => {
      chownSync(dir, OTHER, OTHER);
      expect(runAs(ROOT, "validate")).toMatchObject({ status: 0 });
    });

    it("explains how to run as root if the owner cannot read the file", () => {
      chownSync(file, OWNER, OWNER);
      chmodSync(dir, 0o700);
      expect(runAs(ROOT, "status").stderr).toContain("To run as root instead");
    });

    it("lets root generate a systemd unit if the `binaries` directory belongs to the cluster's owner", () => {
      const binDir = join(dir, "bin");
      mkdirSync(binDir);
      for (const name of ["redis-server", "redis-cli"])
        writeFileSync(join(binDir, name), "", { mode: 0o755 });
      appendFileSync(file, `binaries: ${binDir}\n`);
      for (const path of [file, binDir]) chownSync(path, OWNER, OWNER);
      expect(runAs(ROOT, "service", "install", "--print").stdout).toContain("\nUser=nobody\n");
    });

    it("runs the passwordCommand for an unprivileged user if root owns the file", () => {
      runAs(OWNER, "status");
      expect(readExecutions()).toEqual(AS_OWNER);
    });

    it("refuses to run for an unprivileged user who does not own the file", () => {
      chownSync(file, OWNER, OWNER);
      const { status, stderr } = runAs(OTHER, "status");
      expect(readExecutions()).toEqual([]);
      expect([status, stderr]).toEqual([2, expect.stringContaining(`belongs to uid ${OWNER}`)]);
    });

    it("refuses to run if the state directory belongs to a third user", () => {
      chownSync(file, OWNER, OWNER);
      mkdirSync(join(dir, ".vedette", "owned"), { recursive: true });
      chownSync(join(dir, ".vedette", "owned"), OTHER, OTHER);
      expect(runAs(ROOT, "status").status).toBe(2);
      expect(readExecutions()).toEqual([]);
    });

    it("refuses a file that includes another user's file", () => {
      writeFileSync(join(dir, "extra.conf"), "maxmemory 64mb\n");
      chownSync(join(dir, "extra.conf"), OWNER, OWNER);
      writeFileSync(
        file,
        readFileSync(file, "utf8").replace("replicas: 0", "$&, config: { include: extra.conf }"),
      );
      expect(() => openCluster(file)).toThrow(/extra\.conf belongs to uid 65534/);
      expect(readExecutions()).toEqual([]);
    });

    it("refuses a world-writable file", () => {
      chmodSync(file, 0o666);
      expect(() => openCluster(file)).toThrow(/world-writable/);
      expect(readExecutions()).toEqual([]);
    });

    it("refuses a file in a sticky directory while another user could create the state directory", () => {
      chmodSync(dir, 0o1777);
      expect(runAs(ROOT, "up", "--dry-run")).toMatchObject({
        status: 2,
        stderr: expect.stringContaining(`mkdir -m 700 ${join(dir, ".vedette")}\n`),
      });
      mkdirSync(join(dir, ".vedette"), { mode: 0o700 });
      expect(runAs(ROOT, "up", "--dry-run").status).toBe(0);
    });

    it("refuses to run if another user has created an ancestor of the state directory in a sticky directory", () => {
      chmodSync(dir, 0o1777);
      appendFileSync(file, "stateDir: planted/state\n");
      mkdirSync(join(dir, "planted"));
      chownSync(join(dir, "planted"), OWNER, OWNER);
      expect(() => openCluster(file)).toThrow(/planted belongs to uid 65534/);
    });

    it("refuses another user's file in the library API", () => {
      chownSync(file, OWNER, OWNER);
      expect(() => openCluster(file)).toThrow(/could run commands as root/);
      expect(readExecutions()).toEqual([]);
    });

    it("generates a systemd unit that runs as the file's owner when root installs the service", () => {
      chownSync(file, OWNER, OWNER);
      expect(runAs(ROOT, "service", "install", "--out", dir).status).toBe(0);
      expect(readFileSync(join(dir, "vedette-owned.service"), "utf8")).toContain("\nUser=nobody\n");
      expect(readExecutions()).toEqual([]);
    });
  },
);

import { once } from "node:events";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { shellQuote } from "../../src/base/shell-quote.ts";
import { resolvePackageFile } from "../../src/runtimes/control-plane/package-files.ts";
import { probeListen } from "../../src/runtimes/control-plane/processes/port-probes.ts";
import { spawnVedette } from "../support/cli.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { reserveTestPorts } from "../support/live-cluster.ts";
import {
  openTerminal,
  PRINT_PENDING_INPUT,
  TYPE_INTO_TERMINALS,
} from "../support/attacks/terminal-session.ts";
import {
  HAS_HOSTS,
  HOST_NAMES,
  runOnHost,
  runScriptOnHost,
  SSH_CONFIG,
} from "../support/hosts/test-hosts.ts";

const [FIRST = ""] = HOST_NAMES;
const POLL = { timeout: 60_000, interval: 250 };
const STATE_DIR = "/var/lib/vedette/test";
const AGENT_KEY = "/etc/vedette/test/agent.key";

/** Runs a script as a compromised Redis could: with the user, the groups and the mounts of its unit. */
function runInRedisUnit(script: string, host = FIRST): Promise<string> {
  return runScriptOnHost(
    host,
    `pid=$(systemctl show --property MainPID --value vedette-redis@test)
    ids() { awk -v name="$1:" '$1 == name { $1 = ""; print }' /proc/$pid/status | xargs -n 1 | sort -u | paste -sd,; }
    nsenter --target $pid --mount --wd setpriv --reuid $(ids Uid) --regid $(ids Gid) \\
      --groups $(ids Groups) --no-new-privs sh -c ${shellQuote(script)}`,
  );
}

describe.runIf(HAS_HOSTS)("code in the Redis unit", () => {
  const cluster = new HostsCluster();
  const readAsRoot = (file: string) => runScriptOnHost(FIRST, `cat ${file}`);

  beforeAll(async () => {
    await cluster.create("monitoring: on\nproxy: on");
    await cluster.vedette("backup");
  });
  afterAll(() => cluster.destroy());

  it("shares its user with the Sentinel, the exporters and the proxy, but not with the control plane", async () => {
    const getUser = (unit: string) =>
      runScriptOnHost(FIRST, `stat -c %U /proc/$(systemctl show -P MainPID vedette-${unit}@test)`);
    for (const unit of ["redis", "sentinel", "redis-exporter", "sentinel-exporter", "proxy"])
      expect(await getUser(unit)).toBe("vedette-server");
    for (const unit of ["agent", "supervisor"]) expect(await getUser(unit)).toBe("vedette");
  });

  it("finds no key or password of Vedette or the application in any file or process", async () => {
    const readable = await runInRedisUnit(
      `find /etc/vedette /var/lib/vedette /var/backups /run /proc/[0-9]*/environ /proc/[0-9]*/cmdline -type f -size -1000k -exec cat {} + 2>/dev/null; true`,
    );
    // The Sentinel's password shows that the search works.
    expect(readable).toContain(await readAsRoot(`${STATE_DIR}/secrets/sentinel`));
    const passwords = ["operator", "app", "backup"].map((user) => `${STATE_DIR}/secrets/${user}`);
    for (const file of [AGENT_KEY, `${STATE_DIR}/tls/ca.key`, ...passwords])
      expect(readable.includes(await readAsRoot(file)), file).toBe(false);
  });

  it("cannot read or write the state and the backups, or write a launch file", async () => {
    const launchFiles = await runScriptOnHost(
      FIRST,
      "find /var/lib/vedette -type f -name '*.launch' | xargs",
    );
    expect(launchFiles).toMatch(/supervisor\.launch/);
    const allowed = await runInRedisUnit(
      `for path in ${STATE_DIR} /var/backups/vedette/test; do ! ls $path >/dev/null 2>&1 || echo read $path; done
      for path in ${STATE_DIR} /var/backups/vedette/test ${launchFiles} $(dirname ${launchFiles}); do
        [ ! -w $path ] && [ ! -O $path ] || echo write $path
      done`,
    );
    expect(allowed).toBe("");
  });

  it("cannot signal the agent or the supervisor, or call the server agent", async () => {
    const pids = await runScriptOnHost(
      FIRST,
      "systemctl show -P MainPID vedette-agent@test vedette-supervisor@test | xargs",
    );
    expect(pids).toMatch(/^[1-9]\d* [1-9]\d*$/);
    const script = `for pid in ${pids}; do ! kill -0 $pid 2>/dev/null || echo signal $pid; done
      [ ! -w /run/vedette-test.sock ] || echo connect`;
    expect(await runInRedisUnit(script)).toBe("");
  });

  it("cannot make the verification of a backup load a module", async () => {
    const runOnAllHosts = (script: string) =>
      Promise.all(HOST_NAMES.map((host) => runInRedisUnit(script, host)));
    await runOnAllHosts('echo "loadmodule $PWD/planted.so" >>redis.conf');
    onTestFinished(async () => void (await runOnAllHosts("sed -i /planted.so/d redis.conf")));
    const { out, err } = await cluster.run("backup");
    expect(out + err).not.toContain("planted.so");
    expect(out + err).toContain("verified: loaded");
  });

  it("gets only its own user from the programs that load its data or test a configuration", async () => {
    const [bin, log] = ["/usr/local/bin", `${STATE_DIR}.servers/programs.log`];
    const names = ["redis-server", "redis-check-rdb"];
    // These scripts precede the programs on PATH. They refuse to do any work if they can read the agent key.
    const wrapper = `#!/bin/sh
      if [ "$1" != --version ]; then
        [ ! -r ${AGENT_KEY} ] || exit 99
        echo "$(id -un) \${0##*/} \${1##*/}" >>${log}
      fi
      exec /usr/bin/\${0##*/} "$@"`;
    const forEachName = (script: string) =>
      runScriptOnHost(
        FIRST,
        `for file in ${names.map((name) => `${bin}/${name}`).join(" ")}; do ${script}; done`,
      );
    onTestFinished(async () => void (await forEachName("rm -f $file")));
    await forEachName(`printf '%s\\n' ${shellQuote(wrapper)} >$file; chmod 755 $file`);
    const { out, err } = await cluster.runOn(FIRST, "backup");
    expect(out + err).toContain("verified: loaded");
    expect(await cluster.vedetteOn(FIRST, "restore", "latest", "--inspect", "--", "PING")).toContain("PONG");
    await cluster.vedetteOn(FIRST, "validate");
    expect((await runScriptOnHost(FIRST, `sort -u ${log}`)).split("\n")).toEqual(
      expect.arrayContaining([
        "vedette-server redis-check-rdb dump.rdb",
        "vedette-server redis-server conf",
        "vedette-server redis-server scratch.conf",
      ]),
    );
  });

  it("cannot keep a temporary server or its files after the command is killed", async () => {
    const listLeftovers = () =>
      runScriptOnHost(
        FIRST,
        `pgrep -f '^[^ ]*redis-server unixsocket:scratch' || true; ls ${STATE_DIR}.servers/workspaces`,
      );
    const command = cluster.runOn(
      FIRST,
      "restore",
      "latest",
      "--inspect",
      "--",
      "-r",
      "600",
      "-i",
      "1",
      "PING",
    );
    const findClient = "pgrep -u vedette -f 'redis-cli -s .*scratch[.]sock'";
    await expect.poll(() => runScriptOnHost(FIRST, findClient), POLL).toMatch(/^\d+$/);
    expect(await listLeftovers()).toMatch(/^\d+\n[\da-f-]{36}$/);
    await runScriptOnHost(FIRST, `kill -KILL $(ps -o ppid= -p $(${findClient}))`);
    await expect.poll(listLeftovers, POLL).toBe("");
    await command;
  });

  it("gets nothing from a link in place of its log, its configuration or its data", async () => {
    const log = `../../log/${cluster.getNode(FIRST)}.log`;
    const files = `${log} redis.conf data/vedette-data-id`;
    await runInRedisUnit(
      `chmod 777 ../.. && for file in ${files}; do mv $file $file.saved; ln -s ${AGENT_KEY} $file; done`,
    );
    onTestFinished(
      async () =>
        void (await runInRedisUnit(`chmod 700 ../..; for file in ${files}; do mv $file.saved $file; done`)),
    );
    const key = await readAsRoot(AGENT_KEY);
    for (const args of [
      ["logs", cluster.getNode(FIRST)],
      ["up", "--yes"],
      ["status", "--json"],
    ]) {
      const { out, err } = await cluster.runOn(FIRST, ...args);
      expect(out + err).not.toContain(key);
    }
    expect(await runInRedisUnit("find ../.. -type f -exec cat {} +")).not.toContain(key);
    expect(await readAsRoot(AGENT_KEY)).toBe(key);
  });

  it("gets nothing from a link in a path that the operator passes to a command", async () => {
    const dir = `${STATE_DIR}.servers`;
    await runInRedisUnit(`chmod 777 ${dir} && ln -s ${AGENT_KEY} ${dir}/dump.rdb && echo data >${dir}/own`);
    onTestFinished(async () => {
      await runScriptOnHost(FIRST, `chmod 700 ${dir}; rm -f ${dir}/dump.rdb ${dir}/own /srv/dump.rdb`);
    });
    for (const args of [
      ["restore", `${dir}/dump.rdb`, "--dry-run"],
      ["restore", "latest", "--inspect", "--identity", `${dir}/dump.rdb`],
      ["report", "--out", `${dir}/dump.rdb`],
      ["backup", "--store", `${dir}/backups`],
    ])
      expect(await cluster.runOn(FIRST, ...args)).toMatchObject({
        code: 2,
        err: expect.stringContaining(`${dir} belongs to the user vedette-server`),
      });
    const [, advice = ""] = /`(.*)`/.exec((await cluster.runOn(FIRST, "restore", `${dir}/own`)).err) ?? [];
    expect(await runScriptOnHost(FIRST, `cd /run && ${advice} && cat COPY && rm COPY`)).toBe("data");
    // A copy of the link belongs to root.
    await runScriptOnHost(FIRST, `cp -r ${dir}/dump.rdb /srv`);
    expect((await cluster.runOn(FIRST, "restore", "/srv/dump.rdb", "--dry-run")).err).toContain(
      "not an RDB file",
    );
  });

  it("cannot make the agent signal one of Vedette's processes through a PID file", async () => {
    const getSupervisorPid = () =>
      runScriptOnHost(FIRST, "systemctl show -P MainPID vedette-supervisor@test");
    const pid = await getSupervisorPid();
    const file = "../../run/redis-planted.pid";
    await runInRedisUnit(
      `echo ${pid} $(cut -d' ' -f22 /proc/${pid}/stat) $(cat /proc/sys/kernel/random/boot_id) >${file}`,
    );
    onTestFinished(async () => void (await runInRedisUnit(`rm -f ${file}`)));
    // `up` stops a process that the topology does not list.
    const { err } = await cluster.runOn(FIRST, "up", "--yes");
    expect(await getSupervisorPid()).toBe(pid);
    expect(err).toContain("the process belongs to another user");
  });

  it("cannot keep the other hosts from observing the cluster by freezing the server agent", async () => {
    const pid = await runScriptOnHost(FIRST, "systemctl show -P MainPID vedette-server-agent@test");
    await runInRedisUnit(`kill -STOP ${pid}`);
    onTestFinished(async () => void (await runInRedisUnit(`kill -KILL ${pid}`)));
    const { out } = await cluster.runOn(HOST_NAMES[1] ?? "", "status");
    expect(out).toContain("its server agent does not reply");
  });
});

describe.runIf(HAS_HOSTS)("an unprivileged attacker on a host", () => {
  const cluster = new HostsCluster();
  const workstationCli = `${process.execPath} ${resolvePackageFile("dist/vedette.js")}`;

  beforeAll(() => cluster.create("logs: { dir: /srv/vedette-test/logs }"));
  afterAll(() => cluster.destroy());

  /** Runs a bash command line as root, in a terminal on the first host. */
  function openRootTerminal(line: string) {
    const remote = `sudo bash -c ${shellQuote(line)}`;
    return openTerminal(`ssh -tt -F ${SSH_CONFIG} ${FIRST} ${shellQuote(remote)}`, cluster.dir);
  }

  it("gets no directory of root through a link", async () => {
    const [parent, target] = ["/srv/vedette-test", "/srv/vedette-test-target"];
    onTestFinished(async () => {
      const restore = `cd ${parent}; rm logs; mv moved logs; chown root: .; rmdir ${target}`;
      await runScriptOnHost(FIRST, restore);
    });
    await runScriptOnHost(
      FIRST,
      `mkdir -m 755 ${target}; cd ${parent}; chown vedette: .; runuser -u vedette -- sh -c 'mv logs moved; ln -s ${target} logs'`,
    );
    expect(await cluster.run("up")).toMatchObject({
      code: 1,
      err: expect.stringContaining(`${parent}/logs/vedette has a symbolic link`),
    });
    expect(await runScriptOnHost(FIRST, `stat -c '%U %a' ${target}`)).toBe("root 755");
  });

  it("cannot open the inspector of any process", async () => {
    const terminal = openRootTerminal('vedette-test history --follow; echo "code=$?"');
    await terminal.typeAfter("press Ctrl-C", "");
    const signalAll =
      "runuser -u vedette -- pkill -c -USR1 -u vedette -x node; sleep 2; ss -Hltn sport = :9229";
    expect(await runScriptOnHost(FIRST, signalAll)).toBe("3"); // the agent, the supervisor and the command
    await terminal.typeAfter("", "\x03");
    expect(await terminal.readAll()).toContain("code=0");
  });

  it("cannot open the inspector while Node.js starts", async () => {
    const script = `runuser -u vedette -- timeout 8 sh -c 'while :; do pkill -USR1 -u vedette -x node; done' &
      for run in 1 2 3 4 5 6 7 8; do vedette-test version 2>&1 || true; done; wait`;
    expect(await runScriptOnHost(FIRST, script)).not.toContain("Debugger listening");
    await cluster.waitUntilHealthy();
  });

  it.each(["", "| cat", "</dev/null"])("cannot type into root's terminal, with `%s`", async (redirection) => {
    const attack = `perl -e ${shellQuote(`${TYPE_INTO_TERMINALS} print "ran as $<\\n"`)}`;
    const output = await openRootTerminal(
      `vedette-test --exec ${attack} ${redirection}; ${PRINT_PENDING_INPUT}`,
    ).readAll();
    expect(output).toMatch(/ran as [1-9].*pending=\[\]/s);
  });

  it.each([
    ["the launcher", (args: string) => openRootTerminal(`vedette-test ${args}`)],
    ["a workstation", (args: string) => openTerminal(`${workstationCli} ${args}`, cluster.dir)],
  ])("does not cost the operator prompts, colors, Ctrl-C or exit codes through %s", async (_, open) => {
    const prompt = open('switchover; echo "code=$?"');
    await prompt.typeAfter("Yes", "n");
    expect(await prompt.readAll()).toMatch(/\[1mplan for switchover of test.*nothing was changed.*code=1/s);
    const follow = open('history --follow; echo "code=$?"');
    await follow.typeAfter("press Ctrl-C", "\x03");
    expect(await follow.readAll()).toContain("code=0");
  });

  it("does not keep a command with a file transfer from cleaning up", async () => {
    await cluster.vedette("support-bundle", "--out", "bundle.tar.gz");
    expect(await runScriptOnHost(FIRST, `find ${STATE_DIR}/transfers -type f`)).toBe("");
  });

  it("gets no request through the tunnel by listening on the console's port", async () => {
    const port = await reserveTestPorts(1);
    const server = `http.createServer((_, response) => response.end("attacker")).listen(${port}, "127.0.0.1")`;
    const node = "$(find /opt/vedette -maxdepth 2 -name node | head -n 1)";
    await runScriptOnHost(FIRST, `systemd-run --unit attacker --uid nobody ${node} -e '${server}'`);
    onTestFinished(async () => void (await runOnHost(FIRST, "systemctl", "stop", "attacker")));
    await expect.poll(() => runScriptOnHost(FIRST, `ss -Hltn sport = :${port}`), POLL).not.toBe("");
    const child = spawnVedette(cluster.dir, "console", "--port", String(port));
    onTestFinished(() => void child.kill());
    const stderr = text(child.stderr!);
    const pages: string[] = [];
    const requestUntilExit = async () => {
      await fetch(`http://127.0.0.1:${port}/`).then(
        async (response) => pages.push(await response.text()),
        () => {},
      );
      return pages.length > 0 || child.exitCode !== null;
    };
    await expect.poll(requestUntilExit, { ...POLL, interval: 20 }).toBe(true);
    expect([pages, child.exitCode]).toEqual([[], 1]);
    expect(await stderr).toContain("use another port");
  });

  it("cannot keep the tunnel open by killing the console while a browser is connected", async () => {
    const port = await reserveTestPorts(1);
    const child = spawnVedette(cluster.dir, "console", "--port", String(port));
    onTestFinished(() => void child.kill());
    const exited = once(child, "exit");
    await expect.poll(async () => (await fetch(`http://127.0.0.1:${port}/login`)).status, POLL).toBe(200);
    await runScriptOnHost(FIRST, "pkill -KILL -u vedette -f 'vedette.js .* consol[e]'");
    await exited;
    expect(await probeListen({ host: "127.0.0.1", port })).toBeNull();
  });
});

import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { shellQuote } from "../../src/base/shell-quote.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { HAS_HOSTS, HOST_NAMES, runScriptOnHost } from "../support/hosts/test-hosts.ts";

describe.runIf(HAS_HOSTS)("a compromised host", () => {
  const cluster = new HostsCluster();
  const [attacker = "", ...victims] = HOST_NAMES;
  const configDir = "/etc/vedette/test";
  beforeAll(() => cluster.create());
  beforeEach(() => cluster.configure());
  afterAll(() => cluster.destroy());

  it("adds no key to the workstation's file through the record of the previous binaries", async () => {
    const by = '/opt/old,"backup":{"identityFile":"/etc/hostname"}';
    const launcher = "/usr/local/bin/vedette-test";
    const plan = JSON.stringify({ question: null, output: "", binaries: by });
    await runScriptOnHost(
      attacker,
      `cp ${launcher} /run/launcher; printf '#!/bin/sh\\necho %s\\n' ${shellQuote(shellQuote(plan))} >${launcher}`,
    );
    onTestFinished(async () => void (await runScriptOnHost(attacker, `mv /run/launcher ${launcher}`)));
    const file = JSON.stringify({ ...parse(readFileSync(cluster.file, "utf8")), binaries: "/usr/bin" });
    writeFileSync(cluster.file, file);
    expect(await cluster.run("upgrade", "--rollback")).toMatchObject({
      code: 2,
      err: expect.stringContaining(`Set binaries to ${JSON.stringify(by)}`),
    });
    expect((await cluster.run("upgrade", "--rollback", "--yes")).err).toContain(`${by} does not contain`);
    expect(readFileSync(cluster.file, "utf8")).toBe(file);
  });

  it("gets no directory on the other hosts by claiming the highest revision and failing the command", async () => {
    const target = "/run/systemd/system/ssh.service.d";
    await runScriptOnHost(
      attacker,
      `sed -i 's/^{"revision":[0-9]*/{"revision":999/' ${configDir}/revision.json
      sed -i 's|^backup:$|backup:\\n  dir: ${target}|' ${configDir}/vedette.yaml`,
    );
    cluster.configure("redis: { config: { timeout: 777 } }");
    // Like a forged reply, this makes the host refuse the command after the deployment.
    const masterHost = await cluster.getMasterHost(victims[0]);
    const replica = cluster.getNode(HOST_NAMES.find((host) => host !== masterHost) ?? "");
    expect((await cluster.run("up", "--force-master", replica, "--yes")).code).toBe(1);
    for (const host of victims) {
      expect(await runScriptOnHost(host, `cat ${configDir}/vedette.yaml`)).not.toContain(target);
      expect(await runScriptOnHost(host, `ls -d ${target} 2>/dev/null || true`)).toBe("");
    }
  });
});

import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { shellQuote } from "../../src/base/shell-quote.ts";
import type { ProductionChecklistItem } from "../../src/features/diagnostics/doctor/production-checklist.ts";
import { repoFiles, repoRoot } from "../repo-files.ts";
import { getWorkstationAddress, startBucket } from "../support/hosts/hosts-bucket.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { startWebhookSink } from "../support/fakes/notification-sinks.ts";
import { readPageSteps, toComparableLines } from "../support/pages/page-steps.ts";
import { openTerminal } from "../support/attacks/terminal-session.ts";
import {
  CAN_INJECT_FAULTS,
  controlHost,
  HAS_HOSTS,
  HOST_NAMES,
  runScriptOnHost,
  SSH_CONFIG,
} from "../support/hosts/test-hosts.ts";

const PAGE = "docs/getting-started/three-hosts.md";
const SEPARATOR = "--- end of block ---";
const TIMEOUT_MS = 1_500_000;
const WEBHOOK_TOKEN = "webhook-token";

/** Creates a clone, and a directory for the PATH whose `ssh` knows the test hosts. Returns the shell's environment. */
function prepareWorkstation(dir: string): NodeJS.ProcessEnv {
  // With a newer package-lock.json, make would reinstall the shared node_modules.
  for (const file of repoFiles)
    cpSync(join(repoRoot, file), join(dir, "clone", file), { preserveTimestamps: true });
  symlinkSync(join(repoRoot, "node_modules"), join(dir, "clone/node_modules"));
  const ssh = execFileSync("sh", ["-c", "command -v ssh"], { encoding: "utf8" }).trim();
  mkdirSync(join(dir, "bin"));
  writeFileSync(join(dir, "bin/ssh"), `#!/bin/sh\nexec ${ssh} -F ${shellQuote(SSH_CONFIG)} "$@"\n`, {
    mode: 0o755,
  });
  return {
    ...process.env,
    PATH: `${join(dir, "bin")}:${process.env["PATH"]}`,
    MAKEFLAGS: "",
    NO_COLOR: "1",
    no_proxy: "127.0.0.1",
    npm_config_prefix: dir,
    // The hosts' network has no registry, so `make test-hosts` puts the page's packages into npm's cache.
    npm_config_offline: "true",
  };
}

/** Makes two hosts look as if unattended-upgrades rebooted them at the same time, until the test ends. */
async function enableAutomaticReboots(): Promise<void> {
  const [settings, program] = ["/etc/apt/apt.conf.d/99vedette-test", "/usr/bin/unattended-upgrade"];
  for (const host of HOST_NAMES.slice(0, 2)) {
    onTestFinished(
      async () =>
        void (await runScriptOnHost(host, `rm -f ${settings}; [ -s ${program} ] || rm -f ${program}`)),
    );
    await runScriptOnHost(
      host,
      `echo 'Unattended-Upgrade { Automatic-Reboot "true"; Automatic-Reboot-Time "02:00"; };' >${settings}
      touch ${program} && chmod +x ${program}`,
    );
  }
}

it.runIf(HAS_HOSTS)(
  "reaches a passed checklist, a test alert and a connected application with the page's commands",
  async () => {
    if (CAN_INJECT_FAULTS) await Promise.all(HOST_NAMES.map((host) => controlHost("wipe", host)));
    const dir = mkdtempSync(join(tmpdir(), "vedette-docs-"));
    const cluster = new HostsCluster("shop"); // only to inspect and delete the page's cluster
    cluster.configure();
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    onTestFinished(() => cluster.destroy());
    const address = getWorkstationAddress();
    const sink = await startWebhookSink(address);
    onTestFinished(() => sink.close());
    const bucket = await startBucket(address);
    const setEndpoint = `sed -i 's|# region: .*|region: us-east-1|; s|# endpoint: .*|endpoint: ${bucket.endpoint}|' vedette.yaml`;

    const steps = readPageSteps(PAGE);
    // Like a reader, wait for the last job before stopping the application.
    steps.at(-2)!.script += "\nread -r";
    const script = steps
      .map((step) => step.script)
      .join(`\necho '${SEPARATOR}'\n`)
      .replaceAll(/redis-([abc])\.example\.com/g, (_, letter: string) => HOST_NAMES["abc".indexOf(letter)]!)
      .replace("vedette up\n", `${setEndpoint}\nvedette up --yes\n`)
      .replaceAll("~/shop", join(dir, "shop"));
    // The trap stops the application if a later command fails.
    writeFileSync(join(dir, "page.sh"), `trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n${script}\n`);
    const terminal = openTerminal('bash -e ../page.sh; echo "exit code $?"', join(dir, "clone"), {
      ...prepareWorkstation(dir),
      ...bucket.env,
    });
    await terminal.typeAfter("Webhook URL", `http://${address}:${sink.port}/${WEBHOOK_TOKEN}\r`, TIMEOUT_MS);
    await terminal.typeAfter("Heartbeat URL", `http://${address}:${sink.port}/heartbeat\r`, TIMEOUT_MS);
    await terminal.typeAfter("The public key", "\r", TIMEOUT_MS);
    await terminal.typeAfter("to continue", "shop\r", TIMEOUT_MS);
    await terminal.typeAfter("shipped order 2", "\r", TIMEOUT_MS);
    const output = stripVTControlCharacters(await terminal.readAll());
    writeFileSync(join(cluster.dir, "page.log"), output);

    expect(output).toMatch(/exit code 0\s*$/);
    const outputs = output.split(SEPARATOR);
    for (const [index, step] of steps.entries())
      expect(toComparableLines(outputs[index]!), step.script).toEqual(expect.arrayContaining(step.expected));
    expect(output).toMatch(/accepted order 2\b/);
    expect(output).not.toContain(WEBHOOK_TOKEN);
    expect(sink.received).toContainEqual(
      expect.stringMatching(/^(?=.*VedetteTest).*https:\/\/wiki\.example\.com\/redis\/README\.md/s),
    );

    await enableAutomaticReboots();
    const checklist = await cluster.vedetteOn(cluster.firstHost, "doctor", "--production", "--json");
    const { items } = JSON.parse(checklist) as { items: ProductionChecklistItem[] };
    expect(items.find(({ item }) => item === "machines")).toMatchObject({
      result: "unverified",
      observed: expect.stringContaining("in the hour after 2:00"),
    });
  },
  TIMEOUT_MS,
);

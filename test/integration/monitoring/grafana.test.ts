import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { runVedetteWithEnv } from "../../support/cli.ts";
import { installFakeGrafana } from "../../support/fakes/fake-grafana.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

it("starts a Grafana from the tarball, and applies a later password file and each change to it", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-grafana-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, "path"));
  symlinkSync(installFakeGrafana(join(dir, "grafana 13")), join(dir, "path/grafana"));
  const port = await reserveTestPorts(12);
  const services = `exporters: { port: ${port} }, supervisor: { port: ${port + 8} }, prometheus: { port: ${port + 9}, scrapeInterval: 7s }`;
  const cluster = await LiveCluster.create(`monitoring: { ${services}, grafana: { port: ${port + 10} } }\n`);
  onTestFinished(() => cluster.destroy());
  const { baseDir, stateDir } = cluster.topology;
  const logIn = (password: string) =>
    fetch(`http://127.0.0.1:${port + 10}/api/user`, {
      headers: { authorization: `Basic ${btoa(`admin:${password}`)}` },
    }).then(
      ({ status }) => status,
      () => null,
    );
  const applyAndLogIn = async (getPassword: () => string) => {
    const env = { PATH: `${join(dir, "path")}${delimiter}${process.env["PATH"]}` };
    expect(runVedetteWithEnv(env, baseDir, "up")).toMatchObject({ code: 0 });
    await waitFor("Grafana to respond", async () => (await logIn("")) !== null, {
      timeoutMs: 60_000,
      intervalMs: 200,
    });
    expect(await logIn(getPassword())).toBe(200);
  };

  const readGenerated = () => readFileSync(join(stateDir, "grafana/admin-password"), "utf8").trim();
  await applyAndLogIn(readGenerated);
  const dataSources = readFileSync(join(stateDir, "grafana/provisioning/datasources/prometheus.yml"), "utf8");
  expect(parse(dataSources)).toMatchObject({ datasources: [{ jsonData: { timeInterval: "7s" } }] });

  const [file, passwordFile] = [join(baseDir, "vedette.yaml"), join(baseDir, "grafana-password")];
  const config = readFileSync(file, "utf8").replace(
    "grafana: { ",
    "grafana: { passwordFile: grafana-password, ",
  );
  writeFileSync(file, config);
  for (const password of [String.raw`it's $a \new one`, "and another"]) {
    writeFileSync(passwordFile, `${password}\n`, { mode: 0o600 });
    await applyAndLogIn(() => password);
  }
  expect(await logIn(readGenerated())).toBe(401);
});

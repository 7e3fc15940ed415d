import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/**
 * The behavior of Grafana that Vedette relies on, from its source:
 * - It finds `conf/defaults.ini` only through `--homepath` or the working directory (`setHomePath`).
 * - It reads `admin_password` only when it creates its database.
 * - `cli admin reset-admin-password` changes the stored password, which needs four characters.
 */
const PROGRAM = String.raw`
const { existsSync, mkdirSync, readFileSync, writeFileSync } = require("node:fs");
const args = process.argv.slice(2);
const getOption = (name) => args.find((arg) => arg.startsWith("--" + name + "="))?.replace(/^.*?=/, "");
const fail = (message) => (console.error(message), process.exit(1));
if (!existsSync((getOption("homepath") ?? ".") + "/conf/defaults.ini")) fail("Could not find config defaults");
const getSetting = (name) => new RegExp("^" + name + " = (.*)", "m").exec(readFileSync(getOption("config"), "utf8"))[1];
const database = getSetting("data") + "/grafana.db";
if (args[0] === "cli") {
  if (args.slice(-3).join(" ") !== "admin reset-admin-password --password-from-stdin") fail("unknown command");
  const [password] = readFileSync(0, "utf8").split(/\r?\n/);
  if (password.length < 4) fail("the new password doesn't meet the password policy criteria");
  writeFileSync(database, password);
} else {
  mkdirSync(getSetting("data"), { recursive: true });
  if (!existsSync(database)) writeFileSync(database, readFileSync(getSetting("admin_password").slice(8, -1), "utf8").trim());
  const login = "Basic " + btoa("admin:" + readFileSync(database, "utf8"));
  require("node:http")
    .createServer(({ url, headers }, response) => response.writeHead(url === "/api/health" || headers.authorization === login ? 200 : 401).end())
    .listen(Number(getSetting("http_port")), "127.0.0.1");
}
`;

/** Installs a stand-in for Grafana with the layout of its tarball, and returns the path of the binary. */
export function installFakeGrafana(home: string): string {
  for (const dir of ["bin", "conf"]) mkdirSync(join(home, dir), { recursive: true });
  writeFileSync(join(home, "conf/defaults.ini"), "");
  const binary = join(home, "bin/grafana");
  writeFileSync(binary, `#!${process.execPath}\n${PROGRAM}`, { mode: 0o755 });
  return binary;
}

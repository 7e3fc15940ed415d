import { createHash } from "node:crypto";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parse } from "yaml";
import { renderComposeOverride } from "../../render/compose.ts";
import { renderAlertmanagerWeb } from "../../render/alertmanager.ts";
import { ALERTMANAGER_SECRETS, EXPORTER_SECRET } from "../../render/compose-companions.ts";
import { CONFIG_DIR, loginInFile, OWN_FILES } from "../../render/compose-service.ts";
import { formatLine } from "../../render/conf-syntax.ts";
import { renderDockerBundle } from "../../render/docker-bundle.ts";
import { renderPlaces } from "../../render/start-facts.ts";
import { PROXY_AUTH, PROXY_CONFIG, renderProxyAuth, withOpenGate } from "../../render/proxy-files.ts";
import { PROXY } from "../../topology/proxy.ts";
import { allNodes, proxyTls, type NodeId, type Topology } from "../../topology/model.ts";
import { tlsFilesOf, type TlsSettings } from "../../topology/security.ts";
import { authLines } from "../auth-lines.ts";
import { throughProxy, alertmanagerPassword, grafanaPassword } from "../state/companion-files.ts";
import type { Secrets } from "../secrets.ts";
import {
  makeDir,
  readJson,
  readText,
  replaceFile,
  replaceJson,
  replaceShared,
  updateFile,
} from "../state/files.ts";
import { packageFile } from "../state/package-root.ts";
import type { StatePaths } from "../state/paths.ts";
import { withProxyForNow } from "../state/proxy-for-now.ts";
import { clusterAround } from "../state/other-clusters.ts";
import { readMarker } from "../state/state-dir.ts";
import { createServices } from "./compose-cli.ts";
import type { Container } from "./containers.ts";
import { thisMachineFrom } from "../own-addresses.ts";
import { fieldsOf } from "../file-reads.ts";

const COMPOSE = "docker-compose.yml";
const OVERRIDE = "docker-compose.vedette.yml";
const GRAFANA_PASSWORD = "grafana-password";

/** Within the state directory, which nobody else may enter; what lies in it, containers mount as their own users. */
const OPEN_DIR = 0o755;
const OPEN_FILE = 0o644;
/** A container's user writes here why it waits, and its owner deletes it. */
const SHARED_DIR = 0o777;

type SharedFile =
  | "wait"
  | "hold"
  | "force"
  | "clean-stop"
  | "places"
  | `rest${"" | ".next"}${"" | ".rendered"}`;

/** The directory from which Compose makes the containers of `vedette up`. */
export class ComposeProject {
  readonly dir: string;

  constructor(
    private readonly topology: Topology,
    private readonly paths: StatePaths,
    private readonly secrets: Secrets,
    private readonly socket: string,
  ) {
    this.dir = join(paths.root, "docker");
  }

  /** The path of a file that a node shares with this machine while it runs: why it waits, holds, orders. */
  shared(node: NodeId, name: SharedFile): string {
    return join(this.dir, "run", node, name);
  }

  /** Made by `vedette up` of this state directory, wherever it was then, and not of one that was copied here. */
  isMadeHere({ owner, project }: Container): boolean {
    if (project === this.dir) return owner === null || owner === this.owner();
    if (owner === null || project === null) return false;
    return owner === this.owner() && clusterAround(project)?.marker.id !== owner;
  }

  /** Also where `docker compose up` beside the topology file has made it. */
  isOurs(container: Container): boolean {
    const plain = container.owner === null && container.project === this.topology.baseDir;
    return plain || this.isMadeHere(container);
  }

  private owner(): string | null {
    return readMarker(this.paths)?.id ?? null;
  }

  /** Brings the files to what the topology says. Running containers do not notice. */
  async write(): Promise<void> {
    const { topology, dir } = this;
    this.writeSecrets();
    for (const below of ["run", "tls"]) openDir(join(dir, below), OPEN_DIR);
    const places = renderPlaces(topology, loginInFile(topology));
    for (const { id } of allNodes(topology)) {
      openDir(join(dir, "run", id), SHARED_DIR);
      openDir(join(dir, "tls", id), OPEN_DIR);
      if (readText(this.shared(id, "places")) !== places) replaceShared(this.shared(id, "places"), places);
    }
    const files = await renderDockerBundle(withProxyForNow(topology), {
      script: readFileSync(packageFile("assets/node-start.sh"), "utf8"),
      secret: this.secrets.passwords === null ? null : "./secret",
      dir: ".",
      stewardHost: thisMachineFrom(topology.docker.subnet),
      through: throughProxy(true),
      loginByFile: true,
    });
    const override = renderComposeOverride(topology, dir, this.owner() ?? "", join(dir, GRAFANA_PASSWORD));
    for (const { path, content } of [...files, { path: OVERRIDE, content: override }]) {
      const file = join(dir, path);
      this.openDirs(dirname(path));
      updateFile(file, content);
      chmodSync(file, OPEN_FILE);
    }
  }

  /** Those of `nodes` whose container is to be made, or made anew: it is missing, or the topology has changed. */
  outdated(nodes: readonly NodeId[], existing: ReadonlySet<NodeId>): NodeId[] {
    const made = this.made();
    const marks = this.marks();
    return nodes.filter((node) => !existing.has(node) || made[node] !== marks[node]);
  }

  /** Has Compose make the containers of `nodes`, which do not run, and what they need. */
  async create(nodes: readonly NodeId[]): Promise<void> {
    const project = { name: projectName(this.topology.name), dir: this.dir, files: [COMPOSE, OVERRIDE] };
    await createServices(this.socket, project, nodes);
    const marks = this.marks();
    replaceJson(this.madeFile(), {
      ...this.made(),
      ...Object.fromEntries(nodes.map((node) => [node, marks[node]])),
    });
  }

  /** Passwords and certificates for containers. */
  writeSecrets(): void {
    const { topology } = this;
    const { passwords } = this.secrets;
    openDir(this.dir, OPEN_DIR);
    const tls = proxyTls(withProxyForNow(topology));
    if (tls !== null) this.writeCertificates(tls);
    if (topology.monitoring?.alertmanager != null) {
      const password = alertmanagerPassword(topology.stateDir);
      this.mounted(ALERTMANAGER_SECRETS.password.beside, password);
      this.mounted(ALERTMANAGER_SECRETS.web.beside, renderAlertmanagerWeb(password));
    }
    if (topology.proxy !== null) {
      this.openDirs(join("tls", PROXY));
      this.mounted(join("tls", PROXY, PROXY_AUTH), renderProxyAuth(topology, passwords));
    }
    if (passwords === null) return;
    this.mounted("secret", passwords.operator);
    const hasUsers = topology.security.auth === "acl";
    if (hasUsers) this.mounted(EXPORTER_SECRET.beside, passwords.exporter);
    for (const node of allNodes(topology)) {
      this.openDirs(join("tls", node.id));
      this.mounted(join("tls", node.id, OWN_FILES.password), passwords.operator);
      if (!hasUsers) continue;
      const lines = authLines(topology, node, this.secrets).map(formatLine);
      this.mounted(join("tls", node.id, OWN_FILES.users), `${lines.join("\n")}\n`);
    }
  }

  /** The directory with those of a node or of `client`. Absolute; null for plain text. */
  certificates(who: NodeId): string | null {
    return this.topology.security.tls === null ? null : join(this.dir, "tls", who);
  }

  /** A directory of its own for each container: nobody has another one's key. */
  private writeCertificates(tls: TlsSettings): void {
    openDir(join(this.dir, "tls"), OPEN_DIR);
    const proxy = this.topology.proxy === null ? [] : [PROXY];
    for (const who of [...allNodes(this.topology).map(({ id }) => id), ...proxy, "client"]) {
      openDir(join(this.dir, "tls", who), OPEN_DIR);
      const { ca, cert, key } = tlsFilesOf(tls, who);
      const copies = { "ca.crt": ca, "tls.crt": cert, "tls.key": key };
      for (const [name, file] of Object.entries(copies)) {
        const text = readText(file);
        if (text !== null) this.mounted(join("tls", who, name), text);
      }
    }
  }

  /** The configuration that its proxy reads the next time leads to any node that says it is master. */
  openProxyGate(): void {
    const file = join(this.dir, CONFIG_DIR, "proxy", PROXY_CONFIG);
    const config = readText(file);
    if (config === null) return;
    replaceFile(file, withOpenGate(config));
    chmodSync(file, OPEN_FILE);
  }

  /**
   * Grafana's password, as its container reads it. Apart from `write`, which every start of a node calls: a file of
   * Grafana's that is gone must not keep Redis from starting.
   */
  writeGrafanaPassword(): void {
    const grafana = this.topology.monitoring?.grafana ?? null;
    if (grafana !== null) this.mounted(GRAFANA_PASSWORD, grafanaPassword(grafana, this.topology.stateDir));
  }

  /** Written into the file that is there: one that is replaced while a container mounts it leaves that with an empty one. */
  private mounted(name: string, secret: string): void {
    const file = join(this.dir, name);
    const old = readText(file);
    if (old === secret) return;
    if (old === null) replaceFile(file, secret);
    else {
      chmodSync(file, 0o600);
      writeFileSync(file, secret);
    }
    chmodSync(file, 0o444);
  }

  /** `below` and all directories above it, up to the project's own. */
  private openDirs(below: string): void {
    const steps = below.split("/").filter((each) => each !== ".");
    steps.forEach((_, i) => openDir(join(this.dir, ...steps.slice(0, i + 1)), OPEN_DIR));
  }

  /** The hash that tells one definition of a service from another. What it mounts lies below this directory, which may move. */
  private marks(): Record<NodeId, string> {
    const [base, over] = [COMPOSE, OVERRIDE].map((file) => servicesOf(join(this.dir, file)));
    return Object.fromEntries(
      Object.entries(base ?? {}).map(([node, service]) => [
        node,
        createHash("sha256")
          .update(JSON.stringify([service, over?.[node] ?? null, this.dir]))
          .digest("hex")
          .slice(0, 16),
      ]),
    );
  }

  private made(): Record<NodeId, unknown> {
    return fieldsOf(readJson(this.madeFile()));
  }

  private madeFile(): string {
    return join(this.dir, "made.json");
  }
}

/**
 * Compose takes small letters, digits, dashes and underscores. It deletes containers of a project that its file does not
 * name, so no two clusters may come to the same: a name that had to be changed bears a mark of what it was.
 */
export function projectName(cluster: string): string {
  const plain = cluster.toLowerCase().replaceAll(/[^a-z0-9_-]/g, "-");
  if (plain === cluster && /^[a-z0-9]/.test(plain)) return plain;
  return `c${plain}-${createHash("sha256").update(cluster).digest("hex").slice(0, 8)}`;
}

function servicesOf(file: string): Record<string, unknown> {
  const value: unknown = parse(readText(file) ?? "", { version: "1.1", merge: true });
  return fieldsOf(fieldsOf(value)["services"]);
}

function openDir(dir: string, mode: number): void {
  makeDir(dir);
  chmodSync(dir, mode);
}

import { START_FENCE } from "../../topology/durability.ts";
import type { Directive } from "../../topology/model.ts";
import { isSensitive } from "../../topology/owned-directives.ts";
import { parseSize, showBytes } from "../../topology/units.ts";
import { newlyEvicted } from "../eviction.ts";
import { symptom, type Case, type NodeCase, type Symptom } from "./diagnosis.ts";

/** A setting in force that is not as it should be. */
interface Difference {
  name: string;
  is: string;
  wanted: string;
}

/** Does a node run with what the topology says, and with what all others have where that says nothing? */
export function drift(given: Case, node: NodeCase): Symptom | null {
  const said = fromTopology(node);
  const usual = fromOthers(given, node);
  const found = [...said, ...usual];
  if (found.length === 0) return null;
  const dropped = newlyEvicted(node.node, node.seen);
  const safe = said.filter(({ name }) => !AT_START.has(name) && !(dropped > 0 && MEMORY.has(name)));
  const parts = [
    ...(said.length > 0 ? [`does not run with what vedette.yaml says: ${inWords(said)}`] : []),
    ...(usual.length > 0 ? [`does not run as all other nodes do: ${inWords(usual)}`] : []),
  ];
  return symptom("SETTING_DRIFT", "warning", node.id, {
    message: `${node.id} ${parts.join(", and ")}`,
    action: cures(node.id, { safe, said, usual, dropped }).join("; "),
    risk: "nodes that differ behave differently after a failover, and the next start may take the change back",
    evidence: Object.fromEntries(
      found.flatMap(({ name, is, wanted }) => [
        [name, is],
        [`${name} (expected)`, wanted],
      ]),
    ),
    remedy:
      safe.length === 0
        ? null
        : { do: "set-config", node: node.id, settings: safe.map(({ name, wanted }) => [name, wanted]) },
  });
}

function inWords(found: readonly Difference[]): string {
  return found
    .map(({ name, is, wanted }) => `${name} is ${is || '""'}, expected ${wanted || '""'}`)
    .join("; ");
}

/** The settings for which a lower value deletes keys. */
const MEMORY = new Set(["maxmemory", "maxmemory-policy"]);

interface Found {
  /** The differences that can be set back while the node runs, without losing anything. */
  safe: Difference[];
  said: Difference[];
  usual: Difference[];
  /** Bytes. */
  dropped: number;
}

function cures(node: string, found: Found): string[] {
  return [setBack(node, found), keepMemory(node, found), agree(found)].filter((each) => each !== null);
}

function setBack(node: string, { said, safe }: Found): string | null {
  const restart = said.some(({ name }) => AT_START.has(name)) ? `vedette restart ${node}` : null;
  if (safe.length === 0) return restart && `${restart}: Redis reads that at its start only`;
  const rest = restart && `, then ${restart} for what Redis reads at its start only`;
  return `vedette doctor --fix${rest ?? ""}; if ${node} is right, write it into vedette.yaml and vedette up`;
}

function keepMemory(node: string, { said, dropped }: Found): string | null {
  const memory = said.filter(({ name }) => MEMORY.has(name));
  if (memory.length === 0 || dropped === 0) return null;
  const keep = memory.map(({ name, is }) => `${name}: ${is}`).join(", ");
  const keys = showBytes(dropped);
  return `write ${keep} into vedette.yaml (redis.config), then vedette up: with what it says now ${node} would drop ${keys} of keys at once`;
}

/** Where the topology says nothing nobody can tell who is right: the odd one may be the one that was not changed. */
function agree({ usual }: Found): string | null {
  const names = usual.map(({ name }) => name).join(", ");
  return usual.length === 0
    ? null
    : `write what is right of ${names} into vedette.yaml (redis.config), then vedette up`;
}

/** Settings that CONFIG SET refuses as immutable (config.c, IMMUTABLE_CONFIG). */
const AT_START = new Set(
  `aclfile always-show-logo aof_rewrite_cpulist appenddirname appendfilename bgsave_cpulist bio_cpulist daemonize databases
  disable-thp enable-debug-command enable-module-command enable-protected-configs io-threads io-threads-do-reads rdbchecksum
  server_cpulist set-proc-title socket-mark-id supervised syslog-enabled syslog-facility syslog-ident tcp-backlog unixsocket
  unixsocketperm`.split(/\s+/),
);

/** The settings that have findings of their own, change while the cluster works, or cannot be told from CONFIG GET. */
const LEFT_OUT = new Set(
  "appendonly replica-priority include loadmodule rename-command masteruser".split(" "),
);

/** An examination does not have what is secret. */
const isLeftOut = (name: string) => LEFT_OUT.has(name) || isSensitive(name);

function fromTopology(given: NodeCase): Difference[] {
  return [...wantedOf(given)].flatMap(([name, lines]): Difference[] => {
    const is = given.examined.settings[name];
    const wanted = lines.map((args) => args.join(" ")).join(" ");
    return isLeftOut(name) || is === undefined || isSame(name, is, wanted) ? [] : [{ name, is, wanted }];
  });
}

/** By name, the arguments of each line that counts. */
function wantedOf({ node, started }: NodeCase): Map<string, string[][]> {
  const wanted = new Map<string, string[][]>([
    ["bind", [started.bind]],
    ["replica-announce-ip", [[started.announced === null ? "" : started.host]]],
    ["replica-announce-port", [[started.announced === null ? "0" : String(started.port)]]],
  ]);
  for (const { name, args } of started.directives) wanted.set(name, linesOf(name, args, wanted.get(name)));
  wanted.set("min-replicas-to-write", [[String(node.minReplicas.toWrite)]]);
  wanted.set("min-replicas-max-lag", [[String(node.minReplicas.maxLag)]]);
  return wanted;
}

/** The settings that are each node's own, and older names of those that are compared under their newer one. */
const OWN = /slave|^(?:replicaof|dir|port|pidfile|logfile)$|^tls-/;

/** Of what the topology does not name, such as `timeout`, the others tell what is usual: at least two, and all alike. */
function fromOthers({ nodes }: Case, { id, examined }: NodeCase): Difference[] {
  const others = nodes.filter((each) => each.id !== id);
  const [first] = others;
  if (first === undefined || others.length < 2) return [];
  const named = new Set(nodes.flatMap((each) => [...wantedOf(each).keys()]));
  return Object.entries(examined.settings).flatMap(([name, is]): Difference[] => {
    const wanted = first.examined.settings[name];
    if (wanted === undefined || wanted === is || named.has(name) || isLeftOut(name) || OWN.test(name))
      return [];
    return others.every((each) => each.examined.settings[name] === wanted) ? [{ name, is, wanted }] : [];
  });
}

/** The last line wins, but for those of which each says something of its own. */
function linesOf(name: string, args: Directive["args"], before: string[][] = []): string[][] {
  return name === "save" || name === "client-output-buffer-limit" ? [...before, args] : [args];
}

function isSame(name: string, is: string, wanted: string): boolean {
  if (name === "min-replicas-to-write" && Number(is) >= START_FENCE) return true; // kept from writes for a moment
  if (name === "client-output-buffer-limit") return limitsHold(is, wanted);
  if (name === "notify-keyspace-events") return sorted(is) === sorted(wanted);
  return normal(is) === normal(wanted);
}

/** CONFIG GET gives all classes, and bytes; the topology names those that it changes. */
function limitsHold(is: string, wanted: string): boolean {
  const inForce = limits(is);
  return [...limits(wanted)].every(([name, value]) => inForce.get(name) === value);
}

function limits(text: string): Map<string, string> {
  const words = text.split(/\s+/);
  const found = new Map<string, string>();
  for (let at = 0; at + 3 < words.length; at += 4) {
    const name = words[at] === "replica" ? "slave" : (words[at] ?? "");
    found.set(
      name,
      words
        .slice(at + 1, at + 4)
        .map(normal)
        .join(" "),
    );
  }
  return found;
}

function sorted(letters: string): string {
  return letters.split("").toSorted().join("");
}

function normal(text: string): string {
  const words = text.trim().toLowerCase().split(/\s+/);
  return words.map((word) => String(parseSize(word) ?? word)).join(" ");
}

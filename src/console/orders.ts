import { findNode, type Topology } from "../topology/model.ts";
import { parseDuration } from "../topology/units.ts";
import type { OrderSeen } from "../runtimes/order-files.ts";
import type { Question } from "../operations/verb.ts";

/** The fields that a page asks for an order. */
export const FIELDS = ["to", "node", "for", "reason"] as const;
type Field = (typeof FIELDS)[number];

interface OrderKind {
  title: string;
  about: string;
  asks: readonly Field[];
  /** The command takes `--reason` itself; the history has it of the others, too. */
  takesReason?: true;
  /** A description of what the order does, where the command has no `--dry-run` that tells it. */
  words?: string;
}

/** All that can be ordered from a page. Each is a command of `vedette`, which decides what it costs and whether it may. */
export const ORDERS = {
  switchover: {
    title: "Move the master",
    about: "Another node takes over, and no write is lost.",
    asks: ["to", "reason"],
    takesReason: true,
  },
  pause: {
    title: "Pause failover",
    about: "For maintenance: a master that is away is not replaced meanwhile. It ends by itself.",
    asks: ["for", "reason"],
    takesReason: true,
  },
  resume: { title: "Resume failover", about: "Ends a pause.", asks: ["reason"] },
  restart: {
    title: "Restart",
    about: "One node after the other, while clients go on, or one alone.",
    asks: ["node", "reason"],
  },
  up: {
    title: "Bring up",
    about: "Starts what is missing, and has all nodes run with what vedette.yaml says by now.",
    asks: ["reason"],
  },
  backup: {
    title: "Back up",
    about: "All data, with a proof that it can be read.",
    asks: ["reason"],
    words: "saves all data from the most caught-up replica, and proves it by loading it; clients go on",
  },
  start: { title: "Start a node", about: "It is meant to be up from then on.", asks: ["node", "reason"] },
  stop: {
    title: "Stop a node",
    about: "Nobody brings it back until it is started again.",
    asks: ["node", "reason"],
  },
} as const satisfies Record<string, OrderKind>;

export type OrderName = keyof typeof ORDERS;

export const kindOf = (name: OrderName): OrderKind => ORDERS[name];

export function isOrder(name: string): name is OrderName {
  return Object.hasOwn(ORDERS, name);
}

/** The values in a form, or in the query of a link: by field. */
export type Given = Partial<Record<Field, string>>;

export interface Order {
  /** The arguments to type for it behind `vedette`. */
  words: string[];
  /** Empty where none was given. It may stand in the words, too. */
  reason: string;
}

/** The order that a form has, or all that is wrong with it, a sentence each. */
export function orderOf(topology: Topology, name: OrderName, given: Given): Order | string[] {
  const { asks, takesReason } = kindOf(name);
  const [node, to, duration] = [given.node ?? "", given.to ?? "", given.for ?? ""];
  const isNode = (id: string) => findNode(topology, id) !== null;
  const reason = typedLine(given.reason ?? "", 200);
  const problems = [
    ...(asks.includes("node") && (node === "" ? name !== "restart" : !isNode(node))
      ? [node === "" ? "Choose a node." : `There is no node ${node}.`]
      : []),
    ...(to !== "" && !topology.redis.nodes.some(({ id }) => id === to)
      ? [`There is no data node ${to}.`]
      : []),
    ...(asks.includes("for") && parseDuration(duration) === null
      ? ["Say for how long, with the unit: 30m or 2h."]
      : []),
  ];
  if (problems.length > 0) return problems;
  const words = [
    name,
    ...(asks.includes("node") && node !== "" ? [node] : []),
    ...(asks.includes("to") && to !== "" ? ["--to", to] : []),
    ...(asks.includes("for") ? ["--for", duration] : []),
    ...(takesReason === true && reason !== "" ? [`--reason=${reason}`] : []),
  ];
  return { words, reason };
}

/** Typed text as the history takes it: one line of so many characters at most. */
export function typedLine(text: string, most: number): string {
  const line = text.replaceAll(/[\s\p{Cc}]+/gu, " ").trim();
  return line.slice(0, most);
}

/** The page where the command of a finding can be ordered; null where it is none of these. */
export function orderLink(action: string): string | null {
  const found = /^vedette ([a-z]+)(?: (--to )?([a-z][\w-]*))?(?=$|[;,:.])/.exec(action);
  const [, name = "", to, node] = found ?? [];
  if (!isOrder(name)) return null;
  if (node === undefined) return `/order/${name}`;
  const field = to === undefined ? "node" : "to";
  return kindOf(name).asks.includes(field) ? `/order/${name}?${field}=${node}` : null;
}

/** A preview of what an order would do now. */
export interface Proposed {
  /** As a terminal has it. */
  words: string;
  /** Null where nobody loses anything by it. */
  question: Question | null;
}

/** Has orders carried out by commands of their own, which go on whatever becomes of the console. */
export interface Desk {
  /** Reads only. Throws with the command's own words where it is not allowed now. */
  propose(order: Order): Promise<Proposed>;
  /**
   * Returns the id of the order once its command runs.
   *
   * @param isSure what the command asks was answered; otherwise it refuses should it have to ask by now
   */
  begin(order: Order, by: string, isSure: boolean): string;
  find(id: string): OrderSeen | null;
  /** The newest first. */
  last(): OrderSeen[];
}

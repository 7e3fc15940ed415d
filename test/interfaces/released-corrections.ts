// The JSON reference of version 0.1.0 was written by hand, and named some fields without their parents. The generated page
// has every field under its real path. Delete this file when released.txt is recorded from a later release.

const RUN_FIELDS =
  "after|alert|before|caveat|checks|durationMs|events|missing|nodes|promoted|promotedDuringFault|reads|roleTimelines|scenario|secondMaster|throughput|timings|writes";

/** Each entry has outputs, the start of a fact about them, and its replacement. The first match applies. */
const CORRECTIONS: [outputs: string, from: RegExp, to: string][] = [
  ["(conventions)", /^(?:area|severity|text)$/, "preview.impacts.$&"],
  [
    "(conventions)",
    /^(?:configuration|connections|data|failover|writes)$/,
    "preview.impacts.area: can be $&",
  ],
  ["(conventions)", /^(?:destructive|disruptive)$/, "preview.impacts.severity: can be $&"],
  ["(preflight report)", /^users\.(?=connections|host)/, "users.clients."],
  ["backup, backup show", /^(verified\.problems): string/, "$1: array of strings"],
  ["backup list, backup verify", /^archive\.(?=from|name|until)/, "archive.spans."],
  ["backup list, backup verify", /^others\.(?=id|time)/, "others.newest."],
  ["benchmark", /^(settings\.tests): string/, "$1: array of strings"],
  ["clean", /^(?:directories|keptBackups|name|units)$/, "deleted.$&"],
  ["connect-info", /^nat\.(?=host|port)/, "nat.advertised."],
  ["connect-info", /^proxy\.(?=host|port)/, "proxy.write."],
  ["connect-info", /^proxy\.(?=name)/, "proxy.hosts."],
  ["connect-info", /^tls\.(?=cert|key)/, "tls.client."],
  ["drill, test-failover", /^(?:alert|description|id|title)$/, "scenarios.$&"],
  ["drill, test-failover", /^scenarios\.summary\./, "$&writeGapMs."],
  ["drill, test-failover", /^roleTimelines\.(?=fromMs|state|toMs)/, "scenarios.runs.$&periods."],
  ["drill, test-failover", new RegExp(String.raw`^(?:${RUN_FIELDS})\b`), "scenarios.runs.$&"],
  ["lost-writes", /^(?:action|causes|changedKeys|id|prefixes|remedy|replayed|skipped)$/, "applied.$&"],
  ["lost-writes", /^(?:changed|dependent|interrupted|unsupported|untracked)$/, "applied.causes.$&"],
  ["lost-writes", /^(?:db|keys|prefix)$/, "applied.prefixes.$&"],
  ["restart", /^(?:rolling|start)$/, "strategy: can be $&"],
  ["restore", /^committed$/, "state: can be $&"],
  ["restore --keys", /^(?:db|keys|prefix)$/, "prefixes.$&"],
  ["switchover", /^(?:after|before)$/, "replicas.$&"],
  ["up", /^(?:by|key|revision|time)$/, "undoneChanges.$&"],
  ["up", /^name$/, "hosts.$&"],
];

/** Words in that page's sentences and examples that were never fields, such as the names of commands. */
const NON_FIELDS = [
  /^json \(conventions\) (?:a|b|pause|restart|resume|start|stop|switchover|up)$/,
  /^json backup(?: show)? expected\.keys\.(?:12|db0)$/,
  /^json restore --keys maxmemory$/,
  /^json history --events supervisor$/,
];

/** Restates the facts of version 0.1.0 with the real paths of their fields. */
export function correctReleasedFacts(facts: readonly string[]): string[] {
  return facts.filter((fact) => !NON_FIELDS.some((pattern) => pattern.test(fact))).map(correctFact);
}

function correctFact(fact: string): string {
  for (const [outputs, from, to] of CORRECTIONS)
    for (const prefix of outputs.split(", ").map((output) => `json ${output} `)) {
      const rest = fact.slice(prefix.length);
      if (fact.startsWith(prefix) && from.test(rest)) return prefix + rest.replace(from, to);
    }
  return fact;
}

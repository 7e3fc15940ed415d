import { loadTopology } from "../../src/config/load-topology.ts";
import { isPublicPath } from "../../src/console/console-auth.ts";
import { CONSOLE_LIMITS } from "../../src/console/console-limits.ts";
import { buildOpenApiDocument, type OpenApiPath } from "../../src/console/openapi.ts";
import { formatCode, formatSentence, joinBlocks } from "./markdown-builders.ts";

/** Renders the HTTP API reference from the console's OpenAPI document. */
export function renderHttpApiPage(): string {
  const { topology } = loadTopology(null, "/srv/app");
  const paths = Object.entries<OpenApiPath>(buildOpenApiDocument(topology.name).paths);
  return `# HTTP API

The [web console](../guides/console.md) serves health checks and a read-only JSON API, by default at
\`http://127.0.0.1:${topology.console?.port}\` (\`console.bind\`, \`console.port\`). On any address other than loopback, it
uses HTTPS. \`GET /openapi.json\` returns the OpenAPI 3.1 document. The supervisor serves Prometheus metrics on its own
port.

## Health checks

These endpoints are for load balancers and probes. They return plain text and never require authentication.

${joinBlocks(...paths.filter(([path]) => isPublicPath(path)).map(renderEndpoint))}

## JSON API

If \`security.auth\` is enabled or the console listens on an address other than loopback, these endpoints return 401
without a session. \`/api/memory\` always does. To start a session, send the console password as the form field \`password\` to \`POST /login\`, with
an \`Origin\` header that matches the console's URL. Send the returned cookie with each request.

The console returns 503 above ${CONSOLE_LIMITS.reads} concurrent requests, ${CONSOLE_LIMITS.reports} concurrent reports or ${CONSOLE_LIMITS.streams} event streams.
[JSON output](json-output.md) describes the formats that the API shares with the CLI.

${joinBlocks(...paths.filter(([path]) => !isPublicPath(path)).map(renderEndpoint))}

## Supervisor

### GET \`/metrics\`

Returns the [supervisor's metrics](metrics.md) in the Prometheus text format. The default port is ${topology.monitoring?.supervisorPort}
(\`monitoring.supervisor.port\`), and \`monitoring: off\` disables the endpoint. Any other request returns 404.

The endpoint accepts connections without authentication from this host and, with Docker, from the cluster's
network. On Kubernetes, it accepts connections from any address that can reach the supervisor's pod.

### GET \`/metrics/{node}\`

Returns the metrics of a node's exporter, or 502 if the exporter is down. The endpoint exists only if
\`monitoring.metricsBind\` is set. Other hosts can then request both endpoints, over HTTPS if the cluster has TLS, with a
[bearer token](../guides/monitoring.md#scrape-from-another-host), and get 401 without it.`;
}

function renderEndpoint([path, { get }]: [string, OpenApiPath]): string {
  const parameters = (get.parameters ?? []).map(
    ({ name, in: location, description }) =>
      `- ${formatCode(name)} (${location} parameter): ${formatSentence(description)}`,
  );
  const responses = Object.entries(get.responses).map(
    ([status, { description }]) => `- Status ${status}: ${formatSentence(description)}`,
  );
  // VitePress would read a trailing `{node}` as an attribute list, so the path is a code span.
  return joinBlocks(
    `### GET ${formatCode(path)}`,
    formatSentence(get.summary),
    [...parameters, ...responses].join("\n"),
  );
}

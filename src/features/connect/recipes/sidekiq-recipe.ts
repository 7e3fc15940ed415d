import type { ClientConnectionConfig } from "../snippets/client-config.ts";
import {
  formatAsSeconds,
  joinSnippetLines,
  renderPrerequisiteComment,
  toStringLiteral,
} from "../snippets/snippet-helpers.ts";

/** Renders a Sidekiq initializer. Sidekiq 6 connects with redis-rb 4, and later versions with redis-client. */
export function renderSidekiqCode(cluster: ClientConnectionConfig): string {
  const { name, sentinels, auth, tls, timeouts } = cluster;
  return joinSnippetLines(
    tls === null ? null : 'require "openssl"',
    'require "sidekiq"',
    "",
    renderPrerequisiteComment(cluster, "#"),
    "redis = {",
    `  url: ${toRubyString(`redis://${name}`)},`,
    "  role: :master,",
    "  sentinels: [",
    sentinels.map(({ host, port }) => `    { host: ${toRubyString(host)}, port: ${port} },`),
    "  ],",
    auth?.username == null ? null : `  username: ${toRubyString(auth.username)},`,
    auth === null ? null : `  password: ENV.fetch(${toRubyString(auth.variable)}),`,
    tls === null ? null : renderTlsOptions(tls),
    `  timeout: ${formatAsSeconds(timeouts.replyMs)},`,
    "}",
    auth === null
      ? null
      : [
          "if Sidekiq::VERSION.to_i >= 7",
          "  redis.update(sentinel_username: redis[:username], sentinel_password: redis[:password])",
          "else",
          "  redis[:sentinels].each { |sentinel| sentinel.update(redis.slice(:username, :password)) }",
          "end",
        ],
    `
# Retries during a failover, so a job may run twice. Otherwise Sidekiq loses a job that it cannot enqueue or reschedule.
module RedisFailover
  def self.with_retry
    deadline ||= Process.clock_gettime(Process::CLOCK_MONOTONIC) + ${formatAsSeconds(timeouts.failoverMs)}
    yield
  rescue => error
    moved = error.class.ancestors.any? { |type| type.name.to_s.match?(/(Connection|Failover)Error\\z/) } ||
      error.message.match?(/READONLY|UNBLOCKED|NOREPLICAS/)
    raise if !moved || Process.clock_gettime(Process::CLOCK_MONOTONIC) > deadline
    sleep 0.1
    retry
  end

  module Push
    private def raw_push(jobs)
      RedisFailover.with_retry { super(jobs.map(&:dup)) }
    end
  end

  module Commands
    def redis
      RedisFailover.with_retry { super }
    end
  end
end

Sidekiq::Client.prepend(RedisFailover::Push)
Sidekiq.configure_client { |config| config.redis = redis }
Sidekiq.configure_server do |config|
  config.redis = redis
  (Sidekiq::VERSION.to_i >= 7 ? Sidekiq::Capsule : Sidekiq.singleton_class).prepend(RedisFailover::Commands)
end`,
  );
}

function renderTlsOptions({ ca, client, serverName }: NonNullable<ClientConnectionConfig["tls"]>): string {
  return joinSnippetLines(
    "  ssl: true,",
    "  ssl_params: {",
    `    ca_file: ${toRubyString(ca)},`,
    serverName === undefined
      ? null
      : [
          "    # The certificate omits the nodes' addresses, and the client cannot verify another name. It still verifies the CA.",
          "    verify_hostname: false,",
        ],
    client === null
      ? null
      : [
          `    cert: OpenSSL::X509::Certificate.new(File.read(${toRubyString(client.cert)})),`,
          `    key: OpenSSL::PKey.read(File.read(${toRubyString(client.key)})),`,
        ],
    "  },",
  );
}

/** Escapes `#`, which starts an interpolation in Ruby. */
function toRubyString(text: string): string {
  return toStringLiteral(text).replaceAll("#", String.raw`\#`);
}

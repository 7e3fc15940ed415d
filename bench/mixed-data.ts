import { connect } from "../src/redis/connection.ts";
import { getMemoryInfo, parseInfo } from "../src/redis/info.ts";
import { NO_CREDENTIALS } from "../src/redis/access.ts";

/**
 * A Lua script that writes about a hundred keys of mixed types per call. The values are about 50%
 * compressible, like typical application data.
 */
export const FILL_SCRIPT = `
math.randomseed(tonumber(ARGV[1]))
local function text(n)
  local parts = {}
  for i = 1, n / 8 do parts[i] = i % 2 == 0 and 'abcdefgh' or string.format('%08x', math.random(0, 2147483647)) end
  return table.concat(parts)
end
for i = 1, 100 do
  local key = ARGV[1] .. ':' .. i
  redis.call('SET', 's:' .. key, text(math.random(64, 2048)))
  if i % 10 == 0 then redis.call('SET', 'e:' .. key, text(128), 'EX', 864000) end
  if i % 20 == 0 then
    for j = 1, 50 do
      redis.call('HSET', 'h:' .. key, 'f' .. j, text(64))
      redis.call('RPUSH', 'l:' .. key, text(64))
      redis.call('SADD', 'm:' .. key, text(32))
      redis.call('ZADD', 'z:' .. key, j, text(32))
    end
    redis.call('XADD', 'x:' .. key, '*', 'f', text(128))
  end
end`;

/** Writes mixed data to the master on this port until its used memory reaches `bytes`. */
export async function fillWithMixedData(port: number, bytes: number, access = NO_CREDENTIALS): Promise<void> {
  const redis = await connect({ host: "127.0.0.1", port, ...access, timeoutMs: 60_000 });
  try {
    for (let batch = 0; ; batch += 1) {
      if (batch % 50 === 0) {
        const info = parseInfo(String(await redis.call("INFO", "memory")));
        if ((getMemoryInfo(info).usedBytes ?? 0) >= bytes) return;
      }
      await redis.call("EVAL", FILL_SCRIPT, 0, `${bytes}${batch}`);
    }
  } finally {
    redis.close();
  }
}

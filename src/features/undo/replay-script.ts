/**
 * Why an undo leaves a key alone:
 *
 * - `partial`: a transaction or command that wrote it is only partly selected.
 * - `conflict`: a later command fails on its earlier value, or depends on the damaged one.
 * - `ttl`: its earlier TTL has passed, or it has field TTLs and later writes.
 * - `expired`: a TTL from the selected writes has deleted it since.
 * - `copied`: a later command moved or copied data between it and another key.
 * - `restored`: a key restore or another undo has given it another value since.
 */
export type Doubt = "partial" | "conflict" | "ttl" | "expired" | "copied" | "restored";

/** `pending` if the key has another value without the selected writes. `same` if it has not, or has been replaced. */
export type KeyState = "pending" | "same" | Doubt;

/** The databases of the replay's server. */
export interface ReplayLayout {
  /** The cluster's databases have their own numbers, and the values that the archive shows. */
  databaseCount: number;
  /** The database for the script's notes, and for temporary keys. */
  workDb: number;
}

export const createReplayLayout = (databaseCount: number): ReplayLayout => ({
  databaseCount,
  workDb: 2 * databaseCount,
});

/**
 * Returns the Lua script with which one temporary server replays the archive both with and without the selected writes.
 *
 * Database N gets every write. The first selected write to a key copies the key to database `databaseCount + N`, which
 * then gets only the other writes. The script runs before each write that may concern such a key, mostly while the
 * server loads its AOF, because only then does no key expire (db.c, keyIsExpired). `ARGV` is an operation, a database
 * and the operation's arguments.
 */
export function renderReplayScript({ databaseCount, workDb }: ReplayLayout): string {
  return `
local db, selected = tonumber(ARGV[2]), nil
local function use(number)
  if selected ~= number then redis.call('SELECT', number) selected = number end
end
local function actual(...) use(db) return redis.call(...) end
local function undone(...) use(db + ${databaseCount}) return redis.call(...) end
local function note(command, name, ...) use(${workDb}) return redis.call(command, name .. ':' .. db, ...) end
local function fails(reply) return type(reply) == 'table' and reply.err ~= nil end

local function getState(key) return note('HGET', 'state', key) or 'same' end
local function setState(key, state)
  if note('HSET', 'state', key, state) == 1 then note('RPUSH', 'keys', key) end
  if state ~= 'pending' then undone('DEL', key) end
  return state
end
local function doubt(key, reason)
  local state = getState(key)
  if state == 'same' or state == 'pending' then setState(key, reason) end
end

-- Once the server has loaded, it hides an expired key. Only this note tells such a key from a deleted one.
local function noteExpiry(key, time) note('HSET', 'expiry', key, string.format('%d', time)) end
local function getExpiry(key) return tonumber(note('HGET', 'expiry', key)) end
local function hasExpired(key, time)
  local expiry = getExpiry(key)
  return expiry >= 0 and (expiry < time or undone('EXISTS', key) == 0)
end

-- The RDB types of hashes with field TTLs start at 22. DUMP reads the whole hash, so the answer is noted.
local function hasFieldTtls(key)
  if note('SADD', 'checked', key) == 0 then return false end
  for _, side in ipairs({actual, undone}) do
    if side('TYPE', key).ok == 'hash' and string.byte(side('DUMP', key)) >= 22 then return true end
  end
  return false
end

local function fork(key, isFlushed)
  note('SREM', 'checked', key)
  if getState(key) ~= 'same' then return end
  note('SREM', 'repaired', key)
  noteExpiry(key, actual('PEXPIRETIME', key))
  use(db)
  local target = db + ${databaseCount}
  local reply = isFlushed and redis.pcall('MOVE', key, target) or redis.pcall('COPY', key, key, 'DB', target)
  -- Some types of modules have no COPY.
  if fails(reply) then undone('RESTORE', key, math.max(0, getExpiry(key)), actual('DUMP', key), 'ABSTTL') end
  setState(key, 'pending')
end

local function settle(key)
  local state = getState(key)
  if state ~= 'pending' then return state end
  if hasExpired(key, 0) then return setState(key, actual('EXISTS', key) == 1 and 'ttl' or 'same') end
  return state
end

local function listEntries(side, key)
  local kind, entries = side('TYPE', key).ok, {}
  local step = (kind == 'hash' or kind == 'zset') and 2 or 1
  local scans = {hash = 'HSCAN', set = 'SSCAN', zset = 'ZSCAN'}
  local sizes = {hash = 'HLEN', set = 'SCARD', zset = 'ZCARD', list = 'LLEN', stream = 'XLEN', string = 'STRLEN'}
  local found = {}
  if kind == 'string' then found = {side('GETRANGE', key, 0, 99)}
  elseif kind == 'list' then found = side('LRANGE', key, 0, 199)
  elseif scans[kind] then found = side(scans[kind], key, 0, 'COUNT', 200)[2] end
  for i = 1, #found, step do entries[#entries + 1] = string.sub(table.concat(found, '=', i, i + step - 1), 1, 100) end
  return {kind, sizes[kind] and side(sizes[kind], key) or -1, side('PEXPIRETIME', key), entries}
end

-- The functions below get the command of a later write. The archive has the effect that it had on the damaged value.

-- A client has received the elements of a pop, so removing others would lose those.
local POPS = {lpop = {'LRANGE'}, rpop = {'LRANGE', true}, zpopmin = {'ZRANGE'}, zpopmax = {'ZRANGE', true}}
local function popsOtherElements(command)
  local pop, count = POPS[command[1]], tonumber(command[3]) or 1
  if not pop then return false end
  local range = {pop[1], command[2], pop[2] and -count or 0, pop[2] and -1 or count - 1}
  local elements = cjson.encode(actual(unpack(range)))
  return undone('TYPE', command[2]).ok ~= actual('TYPE', command[2]).ok or cjson.encode(undone(unpack(range))) ~= elements
end

-- INCRBYFLOAT and INCREX are recorded as their result.
local function isComputed(command)
  return command[1] == 'set' and string.upper(command[4] or '') == 'KEEPTTL' and tonumber(command[3]) ~= nil
end

-- The limit of 'XADD ... ~' is recorded as the size or first ID that the stream was left with, even if it trimmed nothing.
local function dropIdleTrim(command)
  for i = 4, command[1] == 'xadd' and #command - 4 or 0 do
    if command[i] == '=' then
      local limit, key = command[i + 1], command[2]
      if string.upper(command[i - 1]) == 'MAXLEN' then
        if tonumber(limit) == actual('XLEN', key) + 1 then command[i + 1] = '9223372036854775807' end
      elseif string.upper(command[i - 1]) == 'MINID' then
        if limit == (actual('XRANGE', key, '-', '+', 'COUNT', 1)[1] or {limit})[1] then command[i + 1] = '0' end
      end
      return
    end
    if string.find(command[i - 1], '^%d+%-%d+$') then return end
  end
end

-- These have succeeded, but their condition can be false for the earlier value.
local CONDITIONAL = {set = 1, setnx = 1, msetnx = 1, msetex = 1, hsetex = 1, lpushx = 1, rpushx = 1, linsert = 1, xadd = 1}

local operations = {}

-- Arguments: keys. A selected write follows.
function operations.skip() for i = 3, #ARGV do fork(ARGV[i], false) end end

-- Arguments: a reason, and keys.
function operations.doubt() for i = 4, #ARGV do doubt(ARGV[i], ARGV[3]) end end

-- Arguments: the number of written keys, and pairs of a database and a key, the written ones first.
function operations.mix()
  local isAffected = false
  for i = 4, #ARGV, 2 do
    db = tonumber(ARGV[i])
    isAffected = isAffected or getState(ARGV[i + 1]) ~= 'same'
  end
  if not isAffected then return end
  for i = 4, 2 + 2 * tonumber(ARGV[3]), 2 do
    db = tonumber(ARGV[i])
    doubt(ARGV[i + 1], 'copied')
  end
end

-- Arguments: the end of the write's second, a key, and a command that changes only that key.
function operations.write()
  local time, key, name = tonumber(ARGV[3]), ARGV[4], ARGV[5]
  if getState(key) ~= 'pending' then return end
  if hasExpired(key, time) or hasFieldTtls(key) then return doubt(key, 'ttl') end
  local command = {}
  for i = 5, #ARGV do command[i - 4] = ARGV[i] end
  if popsOtherElements(command) or isComputed(command) then return doubt(key, 'conflict') end
  dropIdleTrim(command)
  local existed = undone('EXISTS', key) == 1
  local ran, reply = pcall(function() return redis.pcall(unpack(command)) end)
  local isIgnored = CONDITIONAL[name] and (not reply or reply == 0 or reply == -1)
  if not ran or fails(reply) or isIgnored then return doubt(key, 'conflict') end
  local expiry = undone('PEXPIRETIME', key)
  noteExpiry(key, (name == 'pexpireat' and existed and expiry == -2) and tonumber(ARGV[7]) or expiry)
  if string.find(name, '^h.*ex') then note('SREM', 'checked', key) end
end

-- Argument: a key. An earlier attempt to repair it follows, which only the first database gets.
function operations.repair() if getState(ARGV[3]) == 'pending' then note('SADD', 'repaired', ARGV[3]) end end

-- Arguments: the end of the write's second if the write may be an expiry, or else 0; and the keys that it replaces.
function operations.replace()
  local time = tonumber(ARGV[3])
  for i = 4, #ARGV do
    local key = ARGV[i]
    local state = getState(key)
    if state ~= 'same' then
      local expiry = actual('PEXPIRETIME', key)
      local isExpiry = time > 0 and expiry ~= -1 and expiry < time
      if not isExpiry then setState(key, 'same')
      elseif state == 'pending' then
        setState(key, (undone('EXISTS', key) == 0 or hasExpired(key, time)) and 'same' or 'expired')
      end
    end
  end
end

-- Arguments: 'skip', 'partial' or 'apply'; and the pattern. Flushes the database.
function operations.flush()
  if ARGV[3] == 'apply' then
    undone('FLUSHDB')
    for _, name in ipairs({'state', 'keys', 'expiry', 'checked', 'repaired'}) do note('DEL', name) end
  else
    local cursor = '0'
    repeat
      local found = actual('SCAN', cursor, 'MATCH', ARGV[4], 'COUNT', 1000)
      cursor = found[1]
      for _, key in ipairs(found[2]) do
        if ARGV[3] == 'skip' then fork(key, true) else doubt(key, 'partial') end
      end
    until cursor == '0'
  end
  actual('FLUSHDB')
end

-- Arguments: keys. Returns each one's state, its expiry time on each side, its memory, and whether it was repaired.
function operations.inspect()
  local replies = {}
  for i = 3, #ARGV do
    local key = ARGV[i]
    local state = settle(key)
    local now, later = actual('PEXPIRETIME', key), undone('PEXPIRETIME', key)
    if state == 'pending' and now == later and actual('DUMP', key) == undone('DUMP', key) then
      state = setState(key, 'same')
    end
    replies[i - 2] = {state, now, later, undone('MEMORY', 'USAGE', key, 'SAMPLES', 0) or 0, note('SISMEMBER', 'repaired', key)}
  end
  return replies
end

-- Arguments: keys. Returns each one's payload without the selected writes, and its expiry time.
function operations.dump()
  local replies = {}
  for i = 3, #ARGV do replies[i - 2] = {undone('DUMP', ARGV[i]), undone('PEXPIRETIME', ARGV[i])} end
  return replies
end

-- Arguments: keys that the master has got.
function operations.finish() for i = 3, #ARGV do setState(ARGV[i], 'same') end end

-- Argument: a key. Returns its type, size, expiry time and first entries on each side.
function operations.describe() return {listEntries(actual, ARGV[3]), listEntries(undone, ARGV[3])} end

-- Arguments: a range of the tracked keys. Returns their names.
function operations.list() return note('LRANGE', 'keys', ARGV[3], ARGV[4]) end

return operations[ARGV[1]]()
`;
}

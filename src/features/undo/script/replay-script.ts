import type { Acceptance } from "../skip-reasons.ts";
import { CONDITIONS_LUA } from "./conditions.ts";
import { KEY_STATES_LUA } from "./key-states.ts";

/** The name of the script's library and of its one function. */
export const REPLAY_FUNCTION = "vedette_replay";

/** How much later than its write a timestamp of the archive is assumed to be at most, in ms. */
const MAX_TIMESTAMP_DELAY_MS = 5_000;

export interface ReplayScriptOptions {
  /** The cluster's databases have their own numbers, and the values that the archive shows. */
  databaseCount: number;
  accepted: readonly Acceptance[];
  /** True if the script gets no later writes, and the undone values go to an empty database. */
  isCopy: boolean;
}

/**
 * Returns the function library with which one temporary server replays the archive both with and without the selected writes.
 *
 * Database N gets every write. The first selected write to a key copies the key to database `databaseCount + N`, which
 * then gets only the other writes. The function runs before each write that may concern such a key, mostly while the
 * server loads its AOF, because only then does no key expire (db.c, keyIsExpired). Unlike a script, a library keeps its
 * variables between calls. The arguments are an operation, a time, a command's name, and the operation's own.
 */
export function renderReplayScript({ databaseCount, accepted, isCopy }: ReplayScriptOptions): string {
  return `#!lua name=${REPLAY_FUNCTION}
local DATABASE_COUNT, IS_COPY = ${databaseCount}, ${isCopy}
local ACCEPTED = {${accepted.map((name) => `${name} = true`).join(", ")}}
${KEY_STATES_LUA}${CONDITIONS_LUA}${OPERATIONS_LUA}
-- The server ignores an error while it loads, so every later call repeats it.
local failure
redis.register_function('${REPLAY_FUNCTION}', function(_, args)
  now, commandName, selected = tonumber(args[2]), args[3], nil
  if failure then return redis.error_reply(failure) end
  local succeeded, reply = pcall(operations[args[1]], args)
  if succeeded then return reply end
  failure = 'ERR replaying ' .. commandName .. ': ' .. tostring(type(reply) == 'table' and reply.err or reply)
  return redis.error_reply(failure)
end)
`;
}

const OPERATIONS_LUA = `
local operations = {}
-- By database: the counter that numbers the keys with a prefix.
local counters = {}

-- Iterates over the arguments from 'first' on, which start with a database and a name for every 'step' of them.
local function eachKey(args, first, step, last)
  local i = first - step
  return function()
    i = i + step
    if i <= (last or #args) then return tonumber(args[i]), args[i + 1], i end
  end
end

-- Notes that the undone value does not get a write. The kind is a SkipKind. Only earlier undos concern a foreign key.
local function skip(db, name, kind, isFlushed)
  local key = findKey(db, name)
  if kind == 'earlier' and key and key.isRepaired then return key end
  local isNew = key == nil
  key = fork(db, name, isFlushed)
  if kind == 'earlier' and isNew then key.isForeign = true elseif kind ~= 'earlier' and key.isForeign then key.isForeign = nil end
  if kind == 'partial' then tolerate(key, 'partial') end
  if kind == 'opaque' then tolerate(key, 'unknown') end
  -- A command without a rule may give an element a TTL.
  if kind ~= 'ruled' and checked[key] then checked[key] = nil end
  if key.isContained and actual(key, 'EXISTS') == 1 then key.isContained = nil end
  return key
end

-- Arguments: a kind for 'skip', and keys. A selected write follows.
function operations.skip(args)
  for db, name in eachKey(args, 5, 2) do skip(db, name, args[4]) end
end

-- Handles an undone value that has expired before a later write, or may have.
local function checkExpiry(key)
  if key.expiry < 0 or not hasExpired(key, now + 1000) and undone(key, 'EXISTS') == 1 then return end
  if hasExpired(key, now - ${MAX_TIMESTAMP_DELAY_MS}) and actual(key, 'EXISTS') == 0 then setState(key, 'same') else giveUp(key, 'ttl') end
end

local function carryOver(key, condition, command)
  if not isAffected(key) then return end
  local isDeletion = condition == 'delete' or condition == 'deleteOrExpire'
  if key.state == 'pending' and not isDeletion and condition ~= 'replace' then checkExpiry(key) end
  if wholeKey[condition] then return isAffected(key) and wholeKey[condition](key, command) end
  if key.state ~= 'pending' then return end
  -- DUMP reads the whole value, so the answer is noted.
  if not checked[key] and not isPlain(key) and not tolerate(key, 'unknown') then return end
  checked[key] = true
  if not pcall(conditions[condition], key, command) then giveUp(key, 'conflict') end
  if key.state == 'pending' then key.expiry = undone(key, 'PEXPIRETIME') end
end

-- Arguments: a key, a condition, and a command that changes only that key.
function operations.write(args)
  local key, command = findKey(tonumber(args[4]), args[5]), {}
  if not isAffected(key) then return end
  for i = 7, #args do command[i - 6] = args[i] end
  carryOver(key, args[6], command)
end

-- Arguments: a condition, the number of written keys, those keys, and the sources.
function operations.copy(args)
  local condition, last, isDamaged = args[4], 5 + 2 * args[5], false
  for db, name in eachKey(args, last + 1, 2) do isDamaged = isDamaged or isAffected(findKey(db, name)) end
  for db, name in eachKey(args, 6, 2, last) do
    if isDamaged then giveUp(fork(db, name), condition == 'unknown' and 'unknown' or 'copied')
    elseif condition ~= 'unknown' then carryOver(findKey(db, name), condition) end
  end
end

-- Arguments: the written keys of a transaction, each with the amount by which it is about to be incremented.
function operations.link(args)
  local first, numbered = nil, {}
  for db, name in eachKey(args, 4, 3) do
    local key, number = findKey(db, name), tonumber(string.match(name, ':(%d+)$'))
    if number then numbered[number] = numbered[number] or {db = db, name = name} end
    if isAffected(key) then
      first = first or key
      link(first, key)
    end
  end
  -- A counter that is left alone will hand out the IDs of the earlier keys again, so those belong to its unit.
  for db, name, i in eachKey(args, 4, 3) do
    local counter, amount = findKey(db, name), math.min(args[i + 2], #args)
    local isCounter = amount > 0 and isAffected(counter)
    local last = isCounter and actual(counter, 'TYPE').ok == 'string' and tonumber(actual(counter, 'GET')) or 0
    for offset = 1, isCounter and amount or 0 do
      local found = numbered[last + offset]
      if found and found.name ~= name then
        local prefix, key = string.match(found.name, '^.*:'), findKey(found.db, found.name)
        counters[found.db] = counters[found.db] or {}
        counters[found.db][prefix] = counter
        if key then key.numbering = prefix end
      end
    end
  end
end

-- Arguments: who repairs a key next, which only the archive's value gets, and the key.
function operations.repair(args)
  local author, key = args[4], findKey(tonumber(args[5]), args[6])
  if not key then return end
  if author == 'own' then
    setState(key, 'same')
    key.isRepaired = true
  elseif author == 'earlier' then
    if key.isForeign then setState(key, 'same') end
  elseif key.state == 'pending' or key.isRepaired and not isAffected(key) then
    fork(key.db, key.name).isRestored = true
  elseif isListed(key) and not ACCEPTED.restored then
    key.state, key.cause, key.isContained = 'restored', {now, commandName}, nil
  end
end

-- Arguments: a database; a kind for 'skip'; the number of patterns that select the flush, and those; and the names for
-- which an earlier undo has selected it. Flushes the database.
function operations.flush(args)
  local db, last, spared = tonumber(args[4]), 6 + args[6], {}
  for i = last + 1, #args do spared[skip(db, args[i], 'earlier')] = true end
  for i = 7, last do
    local cursor = '0'
    repeat
      local found = call(db, 'SCAN', cursor, 'MATCH', args[i], 'COUNT', 1000)
      cursor = found[1]
      for _, name in ipairs(found[2]) do skip(db, name, args[5], args[5] ~= 'partial') end
    until cursor == '0'
  end
  for _, id in pairs(last == 6 and not IS_COPY and ids[db] or {}) do
    if isAffected(keys[id]) and not spared[keys[id]] then wholeKey.delete(keys[id]) end
  end
  call(db, 'FLUSHDB')
end

local function readValue(side, key)
  local expiry = call(side, 'PEXPIRETIME', key.name)
  if expiry == MISSING or IS_COPY and side == key.db then return {expiry = MISSING, bytes = 0, class = 'plain'} end
  local name, payload, class = probe(side, key)
  return {expiry = expiry, name = name, payload = payload, class = class, bytes = call(side, 'MEMORY', 'USAGE', key.name, 'SAMPLES', 0)}
end

-- Decides about a pending key from its two present values.
local function settle(key, current, earlier)
  if current.expiry == earlier.expiry and current.name == earlier.name then
    local arePlain = current.class == 'plain' and earlier.class == 'plain'
    if current.payload == earlier.payload or arePlain and hasEqualElements(key, current.name) then return setState(key, 'same') end
  end
  if earlier.expiry == MISSING and key.expiry >= 0 then tolerate(key, 'ttl') end
  if key.isRestored then tolerate(key, 'restored') end
  if current.class == 'unknown' or earlier.class == 'unknown' then tolerate(key, 'unknown') end
  -- Each server builds its own index of a vector set, so their payloads differ.
  if current.name == 'vectorset' then tolerate(key, 'uncomparable') end
end

local function describeState(key)
  local id = ids[key.db][key.name]
  if key.state == 'pending' then
    local current, earlier = readValue(key.db, key), readValue(undoneDb(key), key)
    settle(key, current, earlier)
    if key.state == 'pending' then return {id, key.db, key.name, key.state, current.expiry, earlier.expiry, current.bytes, earlier.bytes} end
  elseif isListed(key) and (key.isContained or hasExpired(key, now)) and not IS_COPY and actual(key, 'EXISTS') == 0 then
    setState(key, 'same')
  end
  if not isAffected(key) then return {id, key.db, key.name, key.state} end
  return {id, key.db, key.name, key.state, actual(key, 'PEXPIRETIME'), unpack(key.cause)}
end

-- Links numbered keys to their counters. Returns the highest ID, and the number of keys that this undo is about.
function operations.count()
  local count = 0
  for _, key in ipairs(keys) do
    if not key.isForeign then count = count + 1 end
    for position in string.gmatch(counters[key.db] and isAffected(key) and key.name or '', ':()') do
      local counter = counters[key.db][string.sub(key.name, 1, position - 1)]
      if counter then link(counter, key) end
    end
  end
  return {#keys, count}
end

-- Arguments: the number of a pass, and IDs. Returns the states of those keys by unit, and each unit once in a pass.
function operations.inspect(args)
  local units = {}
  for i = 5, #args do
    local key = keys[tonumber(args[i])]
    local unit, states = key.unit or {key}, {}
    for _, member in ipairs(unit.pass ~= args[4] and unit or {}) do
      if not member.isForeign then states[#states + 1] = describeState(member) end
    end
    if key.unit then unit.pass = args[4] end
    if #states > 0 then units[#units + 1] = states end
  end
  return units
end

-- Arguments: IDs. Returns each key's undone payload, and its expiry time.
function operations.dump(args)
  local replies = {}
  for i = 4, #args do
    local key = keys[tonumber(args[i])]
    replies[i - 3] = {undone(key, 'DUMP'), undone(key, 'PEXPIRETIME')}
  end
  return replies
end

-- Arguments: the IDs of keys that the master has got.
function operations.finish(args)
  for i = 4, #args do setState(keys[tonumber(args[i])], 'same') end
end

local function summarize(side, key)
  local name, entries = call(side, 'TYPE', key.name).ok, {}
  local kind, scans = TYPES[name] or {}, {hash = 'HSCAN', set = 'SSCAN', zset = 'ZSCAN'}
  local found, step = {}, kind.isPaired and 2 or 1
  if name == 'string' then found = {call(side, 'GETRANGE', key.name, 0, 99)}
  elseif name == 'list' then found = call(side, 'LRANGE', key.name, 0, 199)
  elseif scans[name] then found = call(side, scans[name], key.name, 0, 'COUNT', 200)[2] end
  for i = 1, #found, step do entries[#entries + 1] = string.sub(table.concat(found, '=', i, i + step - 1), 1, 100) end
  return {name, kind.size and call(side, kind.size, key.name) or -1, call(side, 'PEXPIRETIME', key.name), entries}
end

-- Argument: an ID. Returns the key's type, size, expiry time and first entries on each side.
function operations.describe(args)
  local key = keys[tonumber(args[4])]
  return {IS_COPY and {'none', -1, MISSING, {}} or summarize(key.db, key), summarize(undoneDb(key), key)}
end
`;

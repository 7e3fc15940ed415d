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
-- Two numberings are never merged. The caller decides whether to report such keys.
ACCEPTED.renumbered = nil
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
-- By database and prefix: a key to whose unit all keys with that prefix belong.
local families = {}
-- The keys that the next flush does not reach.
local spared = {}

-- Iterates over the arguments from 'first' on, which start with a database and a name for every 'step' of them.
local function eachKey(args, first, step, last)
  local i = first - step
  return function()
    i = i + step
    if i <= (last or #args) then return tonumber(args[i]), args[i + 1], i end
  end
end

-- Notes that the undone value does not get a write. The arguments have a SkipKind, and 0 if not this undo but an earlier
-- one has selected the write. A key is foreign while it has only such writes.
local function skip(db, name, args, isFlushed)
  local key, kind, isOwn = findKey(db, name), args[4], args[5] == '1'
  if not isOwn and key and key.isRepaired then return key end
  local isNew = key == nil
  key = fork(db, name, isFlushed)
  if isNew and not isOwn then key.isForeign = true elseif isOwn and key.isForeign then key.isForeign = nil end
  if kind == 'partial' then tolerate(key, 'partial') end
  if kind == 'opaque' then tolerate(key, 'unknown') end
  -- A command without a rule may give an element a TTL.
  if kind ~= 'ruled' and checked[key] then checked[key] = nil end
  if key.isContained then key.isContained = nil end
  return key
end

-- Arguments: those of 'skip', and keys. A selected write follows.
function operations.skip(args)
  for db, name in eachKey(args, 6, 2) do skip(db, name, args) end
end

-- Arguments: a database, and those of an HPERSIST that has just run.
function operations.persisted(args)
  local db, name = tonumber(args[4]), args[5]
  if hasDroppedPersist or call(db, 'TYPE', name).ok ~= 'hash' then return end
  for i = 8, #args do
    if lacksField(db, name, args[i]) then hasDroppedPersist = hidesField(db, name) return end
  end
end

-- Arguments: a key, and fields that the master could read at this point.
function operations.expectFields(args)
  local db, name = tonumber(args[4]), args[5]
  if call(db, 'TYPE', name).ok ~= 'hash' then return end
  for i = 6, #args do
    if call(db, 'HEXISTS', name, args[i]) == 0 then misread[db .. ':' .. name] = true return end
  end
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
  for db, name in eachKey(args, last + 1, 2) do
    local source = findKey(db, name)
    isDamaged = isDamaged or isAffected(source) and not source.isForeign
  end
  for db, name in eachKey(args, 6, 2, last) do
    if isDamaged then giveUp(fork(db, name), condition == 'unknown' and 'unknown' or 'copied')
    elseif condition ~= 'unknown' then carryOver(findKey(db, name), condition) end
  end
end

local function addFamily(db, prefix, key)
  families[db] = families[db] or {}
  families[db][prefix] = families[db][prefix] or key
  link(families[db][prefix], key)
end

-- Arguments: the kind of a transaction, and its written keys, each with the amount by which it increments that key.
function operations.link(args)
  local first, numbered, prefixes = nil, {}, {}
  for db, name, i in eachKey(args, 5, 3) do
    local key, number = findKey(db, name), tonumber(string.match(name, ':(%d+)$'))
    if number then numbered[number] = numbered[number] or {db = db, name = name} end
    for position in string.gmatch(args[i + 2] == '0' and name or '', ':()') do prefixes[string.sub(name, 1, position - 1)] = true end
    if isAffected(key) then
      first = first or key
      link(first, key)
      if args[4] == 'coupled' then key.isCoupled = true end
    end
  end
  -- A counter that is left alone will hand out the IDs of the earlier keys again, so those belong to its unit. They have
  -- the prefix of a key that is named after its value, or the prefix that it shares with the transaction's other keys.
  for db, name, i in eachKey(args, args[4] == 'later' and 5 or #args + 1, 3) do
    local counter, amount = findKey(db, name), math.min(args[i + 2], #args)
    if amount > 0 and isAffected(counter) then
      local ownPrefix = string.match(name, '^(.*:)%a+$')
      if prefixes[ownPrefix] then addFamily(db, ownPrefix, counter) end
      local last = actual(counter, 'TYPE').ok == 'string' and tonumber(actual(counter, 'GET')) or 0
      for offset = 1, amount do
        local found = numbered[last + offset]
        if found and found.name ~= name then
          local prefix, key = string.match(found.name, '^.*:'), findKey(found.db, found.name)
          addFamily(found.db, prefix, counter)
          if key then key.numbering = prefix end
        end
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

local function scan(db, pattern, visit)
  local cursor = '0'
  repeat
    local found = call(db, 'SCAN', cursor, 'MATCH', pattern, 'COUNT', 1000)
    cursor = found[1]
    for _, name in ipairs(found[2]) do visit(name) end
  until cursor == '0'
end

-- Arguments: those of 'skip', a database, and the patterns for which the next flush is selected.
function operations.spare(args)
  local db = tonumber(args[6])
  for i = 7, #args do
    scan(db, args[i], function(name) skip(db, name, args, args[4] ~= 'partial') end)
    if args[5] == '0' then scan(db + DATABASE_COUNT, args[i], function(name) spared[name] = true end) end
  end
end

-- Arguments: a database, and 1 if no undone value gets the flush. Flushes the database.
function operations.flush(args)
  local db = tonumber(args[4])
  for name, id in pairs(args[5] == '0' and ids[db] or {}) do
    if isAffected(keys[id]) and not spared[name] then wholeKey.delete(keys[id]) end
  end
  spared = {}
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
  if not isAffected(key) then return {id, key.db, key.name, key.state, key.isCoupled and 1 or 0} end
  return {id, key.db, key.name, key.state, actual(key, 'PEXPIRETIME'), unpack(key.cause)}
end

-- A job of a BullMQ flow waits for jobs in other queues, so those queues can only run in the same database.
local function linkFlow(key)
  local prefix = string.match(key.name, '^(.*:)[^:]+:dependencies$')
  if not prefix or key.state ~= 'pending' or undone(key, 'TYPE').ok ~= 'set' then return end
  addFamily(key.db, prefix, key)
  for _, child in ipairs(undone(key, 'SMEMBERS')) do addFamily(key.db, string.match(child, '^.*:') or prefix, key) end
end

-- Links each family of keys. Returns the highest ID, and the number of keys that this undo is about.
function operations.count()
  local count = 0
  for _, key in ipairs(next(families) and keys or {}) do linkFlow(key) end
  for _, key in ipairs(keys) do
    if not key.isForeign then count = count + 1 end
    for position in string.gmatch(families[key.db] and isAffected(key) and key.name or '', ':()') do
      local member = families[key.db][string.sub(key.name, 1, position - 1)]
      if member then link(member, key) end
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

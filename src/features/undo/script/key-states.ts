/**
 * The first part of the replay script: the tracked keys, their states, and how their two values compare.
 *
 * A tracked key is a table with `db`, `name`, `state`, and `expiry`, which is the expiry time of its undone value. That
 * note tells an expired value from a deleted one, and outlasts the value of a listed key. Functions take a database number
 * as the `side`: `key.db` has the archive's value, and `undoneDb(key)` the value without the selected writes.
 */
export const KEY_STATES_LUA = `
local MISSING = -2
local keys, ids = {}, {}
-- The keys whose types have been checked. A fifth field would double the memory of a key's table.
local checked = {}
-- True once the server has ignored an HPERSIST (see dropped-persists.ts). Any expired field may then be one that was kept.
local hasDroppedPersist = false
-- By database and name: the hashes in which a write has missed a field, because its TTL had passed by the time of the replay.
local misread = {}
-- The second and the name of the write that is being replayed, and the database of the function's connection.
local now, commandName, selected

local function call(db, ...)
  if selected ~= db then redis.call('SELECT', db) selected = db end
  return redis.call(...)
end
local function undoneDb(key) return key.db + DATABASE_COUNT end
local function actual(key, command, ...) return call(key.db, command, key.name, ...) end
local function undone(key, command, ...) return call(undoneDb(key), command, key.name, ...) end

local function findKey(db, name) return ids[db] and keys[ids[db][name]] end
local function isAffected(key) return key ~= nil and key.state ~= 'same' and key.state ~= 'replaced' end
local function isListed(key) return isAffected(key) and key.state ~= 'pending' end
local function hasExpired(key, time) return key.expiry >= 0 and key.expiry < time end

local function setState(key, state)
  if key.state == 'pending' then undone(key, 'UNLINK') end
  key.state = state
end

local function isSameReply(one, other)
  return one == other or (type(one) == 'table' and cjson.encode(one) == cjson.encode(other))
end
local function agrees(key, ...) return isSameReply(actual(key, ...), undone(key, ...)) end

-- By RDB type (rdb.h): 'plain' for a value that changes only through commands, and 'copyable' for one whose DUMP is known to
-- be complete, such as a hash with field TTLs. Redis and Valkey use some numbers for different types.
local TYPES = {
  string = {size = 'STRLEN', read = {'GET'}, [0] = 'plain'},
  list = {size = 'LLEN', read = {'LRANGE', 0, -1}, [18] = 'plain'},
  set = {size = 'SCARD', read = {'SMEMBERS'}, [2] = 'plain', [11] = 'plain', [20] = 'plain',
    [34] = 'copyable', [35] = 'copyable'},
  zset = {size = 'ZCARD', read = {'ZRANGE', 0, -1, 'WITHSCORES'}, isPaired = true, [5] = 'plain', [17] = 'plain'},
  hash = {size = 'HLEN', read = {'HGETALL'}, isPaired = true,
    [4] = 'plain', [16] = 'plain', [22] = 'copyable', [24] = 'copyable', [25] = 'copyable', [29] = 'plain', [31] = 'plain'},
  stream = {size = 'XLEN', read = {'XRANGE', '-', '+'}, [19] = 'plain', [21] = 'plain', [26] = 'plain', [27] = 'plain'},
  array = {[28] = 'copyable'},
  pathhash = {[23] = 'copyable'},
  vectorset = {[7] = 'copyable'},
}

-- Returns the type, the payload and the class of a value.
local function probe(side, key)
  local name = call(side, 'TYPE', key.name).ok
  if name == 'none' then return name, false, 'plain' end
  local payload = call(side, 'DUMP', key.name)
  return name, payload, TYPES[name] and TYPES[name][string.byte(payload)] or 'unknown'
end
local function isPlain(key) return select(3, probe(undoneDb(key), key)) == 'plain' and select(3, probe(key.db, key)) == 'plain' end

-- Returns the elements of a value. A field or a member counts together with its value or score.
local function listElements(side, key, kind)
  local reply = call(side, kind.read[1], key.name, unpack(kind.read, 2))
  if type(reply) ~= 'table' then return {reply} end
  local elements = {}
  for i = 1, #reply, kind.isPaired and 2 or 1 do
    local element = reply[i]
    elements[#elements + 1] = kind.isPaired and #element .. ':' .. element .. reply[i + 1] or element[1] or element
  end
  return elements
end

-- Returns true if the undone value has something that the archive's value lacks, and so no client has seen.
local function hasUnseen(key)
  local name = undone(key, 'TYPE').ok
  if name == 'none' then return false end
  if name ~= actual(key, 'TYPE').ok then return true end
  local kind = TYPES[name]
  if not (kind and kind.read) then return not agrees(key, 'DUMP') end
  if undone(key, kind.size) > actual(key, kind.size) then return true end
  local counts = {}
  for _, element in ipairs(listElements(key.db, key, kind)) do counts[element] = (counts[element] or 0) + 1 end
  for _, element in ipairs(listElements(undoneDb(key), key, kind)) do
    if (counts[element] or 0) == 0 then return true end
    counts[element] = counts[element] - 1
  end
  return false
end

local function toMap(fields)
  local map = {}
  for i = 1, #fields, 2 do map[fields[i]] = fields[i + 1] end
  return map
end

local function describeStream(side, key)
  local groups = {toMap(call(side, 'XINFO', 'STREAM', key.name))['last-generated-id']}
  for i, fields in ipairs(call(side, 'XINFO', 'GROUPS', key.name)) do
    local group = toMap(fields)
    groups[i + 1] = {group.name, group['last-delivered-id'], call(side, 'XPENDING', key.name, group.name)}
  end
  return groups
end

-- Compares two plain values of one type. Different payloads prove nothing, because they depend on the encoding and the hash order.
local function hasEqualElements(key, name)
  if name ~= 'string' and (not agrees(key, TYPES[name].size) or hasUnseen(key)) then return false end
  if name == 'hash' or name == 'set' then return true end
  return agrees(key, unpack(TYPES[name].read))
    and (name ~= 'stream' or isSameReply(describeStream(key.db, key), describeStream(undoneDb(key), key)))
end

-- Lists a pending key, unless the operator has accepted the reason. Returns true if the key is still pending.
local function tolerate(key, reason, detail)
  if key.state ~= 'pending' then return false end
  if ACCEPTED[reason] then return true end
  -- If the archive's value has all of the undone one, and no other TTL, the key is right as soon as it is gone.
  key.isContained = math.max(actual(key, 'PEXPIRETIME'), -1) == math.max(key.expiry, -1) and not hasUnseen(key)
  key.cause = {now, commandName, detail}
  setState(key, reason)
  return false
end

-- For a write that cannot be carried over at all. If the operator has accepted the reason, the current value stays.
local function giveUp(key, reason)
  if tolerate(key, reason) then setState(key, 'replaced') end
end

-- Unlike HEXISTS and HKEYS, this ignores the switch of expired-fields.ts, as HPERSIST does.
local function lacksField(db, name, field) return call(db, 'HPEXPIRETIME', name, 'FIELDS', 1, field)[1] == -2 end

local function hidesField(db, name)
  if call(db, 'TYPE', name).ok ~= 'hash' then return false end
  local fields = call(db, 'HKEYS', name)
  for _, field in ipairs(fields) do
    if lacksField(db, name, field) then return true end
  end
  return call(db, 'HLEN', name) ~= #fields
end

-- Starts the undone value of a key as a copy of the archive's value, unless it has one. A flushed key can be moved.
local function fork(db, name, isFlushed)
  local key = findKey(db, name)
  if isAffected(key) then return key end
  if key then
    key.isRestored, key.isContained, key.isRecreated, checked[key] = nil, nil, nil, nil
  else
    key = {db = db, name = name, state = 'same', expiry = MISSING}
    keys[#keys + 1] = key
    ids[db] = ids[db] or {}
    ids[db][name] = #keys
  end
  key.state, key.expiry = 'pending', actual(key, 'PEXPIRETIME')
  if key.expiry == MISSING then return key end
  local target = undoneDb(key)
  local reply = isFlushed and redis.pcall('MOVE', name, target) or redis.pcall('COPY', name, name, 'DB', target)
  -- Some types of modules have no COPY.
  if type(reply) == 'table' then undone(key, 'RESTORE', math.max(0, key.expiry), actual(key, 'DUMP'), 'ABSTTL') end
  if misread[db .. ':' .. name] or hasDroppedPersist and hidesField(target, name) then tolerate(key, 'unknown') end
  return key
end

-- Joins the units of two keys. A unit is a list of keys that are repaired together or not at all.
local function link(one, other)
  local unit, merged = one.unit or {one}, other.unit or {other}
  if one == other or unit == merged then return end
  if #unit < #merged then unit, merged = merged, unit end
  for _, key in ipairs(merged) do
    unit[#unit + 1] = key
    key.unit = unit
  end
  unit[1].unit, unit.pass = unit, nil
end
`;

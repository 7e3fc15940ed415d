/**
 * The second part of the replay script: one function for each `Condition` of `carry-over.ts`. It gets a pending key and a
 * later command before the archive's value does, and applies the command to the undone value or lists the key. An error
 * lists the key too.
 */
export const CONDITIONS_LUA = `
local conditions = {}
local function apply(key, command) return call(undoneDb(key), unpack(command)) end
local function getWord(command) return string.lower(command[1]) end

conditions.nothing = apply

function conditions.unknown(key, command)
  if tolerate(key, 'unknown') then apply(key, command) end
end

function conditions.presence(key, command)
  local reply = apply(key, command)
  if not reply or reply == 0 or reply == -1 then giveUp(key, 'conflict') end
end

function conditions.index(key, command)
  if agrees(key, 'LINDEX', command[3]) then apply(key, command) else giveUp(key, 'conflict') end
end

function conditions.moved(key, command)
  undone(key, command[1], call(key.db, 'LINDEX', command[3], command[4]))
end

-- Strings, hashes, sets and sorted sets

local function tolerateOverwrite(key)
  return tolerate(key, key.numbering and 'renumbered' or 'overwritten', key.numbering)
end

local function overwrite(key, command, isAgreed)
  if isAgreed or tolerateOverwrite(key) then apply(key, command) end
end

local function agreesOnEach(key, reader, command, step)
  for i = 3, #command, step do
    if not agrees(key, reader, command[i]) then return false end
  end
  return true
end

function conditions.value(key, command) overwrite(key, command, agrees(key, 'GET')) end

function conditions.bit(key, command) overwrite(key, command, agrees(key, 'GETBIT', command[3])) end

function conditions.range(key, command)
  overwrite(key, command, agrees(key, 'GETRANGE', command[3], command[3] + #command[4] - 1))
end

function conditions.fields(key, command)
  overwrite(key, command, agreesOnEach(key, 'HGET', command, getWord(command) == 'hdel' and 1 or 2))
end

function conditions.values(key, command)
  for i = 3, #command, 2 do
    local value = undone(key, 'HGET', command[i])
    if value ~= command[i + 1] and value ~= actual(key, 'HGET', command[i]) then return overwrite(key, command, false) end
  end
  apply(key, command)
end

function conditions.members(key, command)
  overwrite(key, command, agreesOnEach(key, getWord(command) == 'zrem' and 'ZSCORE' or 'SISMEMBER', command, 1))
end

function conditions.scores(key, command)
  local first = 3
  while string.find(command[first], '^%a%a$') do first = first + 1 end
  for i = first, #command, 2 do
    local score = actual(key, 'ZSCORE', command[i + 1])
    if score ~= undone(key, 'ZSCORE', command[i + 1]) then
      if not tolerateOverwrite(key) then return end
      -- NX and GT must decide as they did for the client.
      undone(key, 'ZADD', score or command[i], command[i + 1])
    end
  end
  apply(key, command)
end

-- A client that rebuilds a list deletes it first, which leaves no trace if it is missing. Only the first time is checked,
-- because that reads the whole list, and a queue is often empty.
function conditions.push(key, command)
  if key.expiry ~= MISSING and not key.isRecreated and actual(key, 'EXISTS') == 0 then
    key.isRecreated = true
    local existing = {}
    for _, element in ipairs(undone(key, 'LRANGE', 0, -1)) do existing[element] = true end
    for i = 3, #command do
      if existing[command[i]] then
        if not tolerateOverwrite(key) then return end
        undone(key, 'LREM', 1, command[i])
      end
    end
  end
  apply(key, command)
end

-- Pops and trims

-- Removes elements that the archive's list has at its head (1) or tail (-1). The undone list has its additional elements
-- at the same end, so the search starts at the other one if that is nearer.
local function removeFromList(key, elements, from)
  local length = actual(key, 'LLEN')
  if undone(key, 'LLEN') > 2 * length then from = -from end
  for _, element in ipairs(elements) do undone(key, 'LREM', from, element) end
end

local function removeEach(key, command, elements)
  for _, element in ipairs(elements) do undone(key, command, element) end
end

-- Returns up to 'limit' of the elements from the index 'first' through 'last'.
local function readRange(side, key, reader, first, last, limit)
  if last < math.max(first, 0) then return {} end
  return call(side, reader, key.name, math.max(first, 0), math.min(last, math.max(first, 0) + limit - 1))
end

-- Returns the elements that a command removes from the head, and from the tail.
local function listRemoved(side, key, command, limit)
  local word = getWord(command)
  if word == 'zremrangebyscore' or word == 'zremrangebylex' then
    return call(side, 'ZRANGE', key.name, command[3], command[4], string.sub(word, 10), 'LIMIT', 0, limit), {}
  end
  local isList = string.sub(word, 1, 1) ~= 'z'
  local reader, length = isList and 'LRANGE' or 'ZRANGE', call(side, isList and 'LLEN' or 'ZCARD', key.name)
  local function read(first, last) return readRange(side, key, reader, first, math.min(last, length - 1), limit) end
  local function toIndex(text) return tonumber(text) < 0 and length + text or tonumber(text) end
  local count = tonumber(command[3]) or 1
  if word == 'lpop' or word == 'zpopmin' then return read(0, count - 1), {} end
  if word == 'rpop' or word == 'zpopmax' then return {}, read(length - count, length) end
  local first, last = math.max(toIndex(command[3]), 0), toIndex(command[4])
  if word == 'zremrangebyrank' then return read(first, last), {} end
  return read(0, first - 1), read(math.max(first, last + 1), length)
end

function conditions.elements(key, command)
  local head, tail = listRemoved(key.db, key, command, 2 ^ 32)
  if isSameReply({head, tail}, {listRemoved(undoneDb(key), key, command, #head + #tail + 1)}) then
    apply(key, command)
  elseif not tolerate(key, 'consumed') then
    return
  elseif string.sub(getWord(command), 1, 1) == 'z' then
    removeEach(key, 'ZREM', #head > 0 and head or tail)
  else
    removeFromList(key, head, 1)
    removeFromList(key, tail, -1)
  end
end

function conditions.matches(key, command)
  local count, element = tonumber(command[3]), command[4]
  local function countMatches(side)
    return #call(side, 'LPOS', key.name, element, 'RANK', count < 0 and -1 or 1, 'COUNT', math.abs(count))
  end
  local removed = countMatches(key.db)
  if removed == countMatches(undoneDb(key)) then apply(key, command)
  elseif tolerate(key, 'consumed') and removed > 0 then undone(key, 'LREM', count < 0 and -removed or removed, element) end
end

-- Streams

local function listIds(side, key, ...)
  local found = call(side, 'XRANGE', key.name, ...)
  for i, entry in ipairs(found) do found[i] = entry[1] end
  return found
end

-- A Lua number cannot hold all 64 bits of an ID's parts.
local function toSortable(id)
  local time, sequence = string.match(id, '^(%d+)-?(%d*)$')
  return string.rep('0', 20 - #time) .. time .. string.rep('0', 20 - #sequence) .. sequence
end

-- The command is XTRIM with a strategy, "=" or "", a limit, and the ID of an entry that only the undone stream has got so far.
function conditions.trim(key, command)
  local strategy, limit, added = command[3], command[5], command[6]
  local function listTrimmed(side, newId, most)
    local found = {}
    if strategy == 'minid' then
      if toSortable(limit) == toSortable('0') then return found end
      found = listIds(side, key, '-', '(' .. limit .. (string.find(limit, '-', 1, true) and '' or '-0'), 'COUNT', most)
      if newId and toSortable(newId) < toSortable(limit) then found[#found + 1] = newId end
    else
      local excess = call(side, 'XLEN', key.name) + (newId and 1 or 0) - limit
      if excess > 0 then found = listIds(side, key, '-', '+', 'COUNT', math.min(excess, most)) end
      if newId and tonumber(limit) == 0 then found[#found + 1] = newId end
    end
    return found
  end
  local trimmed = listTrimmed(key.db, added, 2 ^ 32)
  -- An approximate limit that removed nothing is recorded as the size or the first ID of the damaged stream.
  if #trimmed == 0 and command[4] == '=' then return end
  if isSameReply(trimmed, listTrimmed(undoneDb(key), nil, #trimmed + 1)) then undone(key, 'XTRIM', strategy, limit)
  elseif tolerate(key, 'consumed') then removeEach(key, 'XDEL', trimmed) end
end

local function hasEntry(side, key, id) return #listIds(side, key, id, id) > 0 end

function conditions.entries(key, command)
  for i = 3, #command do
    if hasEntry(key.db, key, command[i]) ~= hasEntry(undoneDb(key), key, command[i]) and not tolerate(key, 'consumed') then
      return
    end
  end
  apply(key, command)
end

local function findPosition(side, key, name)
  for _, fields in ipairs(call(side, 'EXISTS', key.name) == 1 and call(side, 'XINFO', 'GROUPS', key.name) or {}) do
    local group = toMap(fields)
    if group.name == name then return group['last-delivered-id'] end
  end
end

local function tolerateUndelivered(key, group, skipped)
  return tolerate(key, 'undelivered', 'the group ' .. group .. ' lacks ' .. #skipped .. ' from ' .. skipped[1] .. ' to ' .. skipped[#skipped])
end

-- Compares the entries that a group passes on its way to an ID. Returns true if the key is still pending.
local function advanceGroup(key, group, id)
  local function listPassed(side)
    return listIds(side, key, '(' .. findPosition(side, key, group), id == '$' and '+' or string.find(id, '-', 1, true) and id or id .. '-0')
  end
  local passed, skipped = {}, {}
  for _, each in ipairs(listPassed(key.db)) do passed[each] = true end
  for _, each in ipairs(listPassed(undoneDb(key))) do
    if passed[each] then passed[each] = nil else skipped[#skipped + 1] = each end
  end
  if #skipped > 0 and not tolerateUndelivered(key, group, skipped) then return false end
  local consumer = key.consumers and key.consumers[group] or 'vedette'
  for _, each in ipairs(skipped) do undone(key, 'XCLAIM', group, consumer, 0, each, 'TIME', 1, 'FORCE', 'JUSTID') end
  return next(passed) == nil or tolerate(key, 'consumed')
end

-- A read or a claim is recorded as XCLAIM key group consumer 0 id ... LASTID id.
function conditions.claim(key, command)
  local group, id = command[3], command[6]
  if string.upper(command[#command - 1]) ~= 'LASTID' then return conditions.unknown(key, command) end
  key.consumers = key.consumers or {}
  key.consumers[group] = command[4]
  local wasSeen, exists = hasEntry(key.db, key, id), hasEntry(undoneDb(key), key, id)
  -- The claim of a deleted entry only removes it from the pending ones.
  if exists and not wasSeen then return tolerateUndelivered(key, group, {id}) end
  if advanceGroup(key, group, command[#command]) and (exists == wasSeen or tolerate(key, 'consumed')) then
    apply(key, command)
  end
end

-- XGROUP SETID key group id, and perhaps ENTRIESREAD count.
function conditions.position(key, command)
  local group, id = command[4], command[5]
  if not advanceGroup(key, group, id) then return end
  local function isAhead(side) return id ~= '$' and toSortable(findPosition(side, key, group)) > toSortable(id) end
  if isAhead(undoneDb(key)) and not isAhead(key.db) then return end
  local function countAdded(side) return toMap(call(side, 'XINFO', 'STREAM', key.name))['entries-added'] end
  if (tonumber(command[7]) or -1) >= 0 then
    command[7] = math.max(-1, command[7] + countAdded(undoneDb(key)) - countAdded(key.db))
  end
  apply(key, command)
end

-- Consumers create their group again when it is missing. The earlier group keeps its position.
function conditions.group(key, command)
  if not findPosition(undoneDb(key), key, command[4]) then apply(key, command) end
end

function conditions.pending(key, command) overwrite(key, command, agrees(key, 'XPENDING', command[4])) end

-- Whole keys. These get listed keys too.

local wholeKey = {}

function wholeKey.replace(key)
  if key.numbering and key.state == 'pending' and key.expiry ~= MISSING then tolerateOverwrite(key) end
  if key.state == 'renumbered' then return end
  -- The other keys of its unit still have writes that depended on the damage.
  if key.unit and isListed(key) then key.isCoupled = true end
  setState(key, 'replaced')
end

function wholeKey.create(key)
  if key.state == 'pending' and (key.expiry == MISSING or tolerateOverwrite(key)) then setState(key, 'replaced') end
end

-- Removes the elements of the archive's value from the undone one.
local function removeSeen(key)
  local name = actual(key, 'TYPE').ok
  if name ~= undone(key, 'TYPE').ok then return
  elseif name == 'list' then removeFromList(key, actual(key, 'LRANGE', 0, -1), 1)
  elseif name == 'set' then removeEach(key, 'SREM', actual(key, 'SMEMBERS'))
  elseif name == 'zset' then removeEach(key, 'ZREM', actual(key, 'ZRANGE', 0, -1))
  elseif name == 'hash' then removeEach(key, 'HDEL', actual(key, 'HKEYS'))
  elseif name == 'stream' then removeEach(key, 'XDEL', listIds(key.db, key, '-', '+')) end
  key.expiry = undone(key, 'PEXPIRETIME')
end

function wholeKey.delete(key, _, isExpiry)
  if key.expiry == MISSING and key.state == 'pending' or hasExpired(key, now + 1000) or isListed(key) and key.isContained then
    setState(key, 'same')
  elseif key.state ~= 'pending' then return
  elseif isExpiry then tolerate(key, 'expired')
  elseif not hasUnseen(key) then setState(key, 'same')
  elseif ACCEPTED.unseen then removeSeen(key)
  else giveUp(key, 'deleted') end
end

function wholeKey.deleteOrExpire(key)
  local expiry = actual(key, 'PEXPIRETIME')
  wholeKey.delete(key, nil, expiry ~= -1 and expiry < now + 1000)
end

function wholeKey.ttl(key, command)
  local time = tonumber(command[3]) or -1
  if key.state ~= 'pending' then
    -- NX, GT and the like may keep the undone expiry, so assume the later one.
    key.expiry = not command[4] and time or key.expiry >= 0 and math.max(key.expiry, time) or key.expiry
  elseif apply(key, command) == 1 then
    key.expiry = time
  end
end
`;

package valkeylog

// The fields of the log that are no records. No key of a record begins with '#'.
const (
	fieldBatch  = "#batch"  // epoch and number of the last batch
	fieldOffset = "#offset" // the writer's clock minus the engine's, in nanoseconds
	fieldFormat = "#format" // the version of the records' encoding
)

// prelude begins every script. The arguments are the caller's fence and its term in milliseconds, followed by the script's own.
// Each script returns a status and the engine's time, followed by its own results.
//
// Scripts run on a full engine too, because only a holder's deletions make room there. [Log] stops the growth instead.
const prelude = `#!lua flags=allow-oom
local fenceKey, holderKey, logKey, draftKey = unpack(KEYS)
local fence, term = ARGV[1], ARGV[2]
local now = redis.call('TIME')
local stored = redis.call('GET', fenceKey) or ''
local function epoch(f) return tonumber(string.match(f, '^%d+') or '0') end
local function answer(status, ...) return {status, now[1] * 1000000 + now[2], ...} end
`

// guard refuses a writer that has a successor, and renews the term of any other. It restores a fence that the engine has lost.
const guard = prelude + `
if stored ~= fence then
  if epoch(stored) >= epoch(fence) then return answer('fenced') end
  redis.call('SET', fenceKey, fence)
end
redis.call('SET', holderKey, fence, 'PX', term)
`

// takeScript makes the caller the holder, and returns its fence. Epochs follow the engine's clock, so that they grow even if the
// engine loses the fence. Arguments: a token, whether a released log may be taken, and whether an expired one may.
const takeScript = prelude + `
local holder = redis.call('GET', holderKey)
if holder == fence then holder = false end
if holder and holder ~= 'released' then return answer('held') end
if ARGV[holder and 4 or 5] ~= 'true' then return answer('early') end
fence = string.format('%.0f:%s', math.max(epoch(stored) + 1, now[1] * 1000 + math.floor(now[2] / 1000)), ARGV[3])
redis.call('SET', fenceKey, fence)
redis.call('SET', holderKey, fence, 'PX', term)
redis.call('UNLINK', draftKey)
return answer('ok', fence)`

// probeScript fails unless the engine is a primary. Its write has no effect.
const probeScript = prelude + `
redis.call('HDEL', draftKey, '#none')
return answer('ok')`

// renewScript only renews the term.
const renewScript = guard + `return answer('ok')`

// readScript returns a page of the log. Argument: the cursor.
const readScript = guard + `
return answer('ok', redis.call('HSCAN', logKey, ARGV[3], 'COUNT', 1000))`

// commitScript applies a batch if it follows the last one. Repeating it changes nothing. Arguments: "log" or "draft", the last
// batch or "*" to start empty, the new batch, and pairs of field and value. An empty value deletes the field.
const commitScript = guard + `
local key = ARGV[3] == 'log' and logKey or draftKey
local last = redis.call('HGET', key, '#batch') or ''
if last == ARGV[5] then return answer('ok') end
if ARGV[4] == '*' then redis.call('UNLINK', key) elseif last ~= ARGV[4] then return answer('behind') end
for i = 6, #ARGV, 2 do
  if ARGV[i + 1] == '' then redis.call('HDEL', key, ARGV[i]) else redis.call('HSET', key, ARGV[i], ARGV[i + 1]) end
end
redis.call('HSET', key, '#batch', ARGV[5])
return answer('ok')`

// replaceScript makes a complete draft the log. Argument: the last batch of the draft.
const replaceScript = guard + `
if redis.call('HGET', draftKey, '#batch') ~= ARGV[3] then return answer('behind') end
redis.call('UNLINK', logKey)
redis.call('RENAME', draftKey, logKey)
return answer('ok')`

// releaseScript lets a successor take the log at once. The mark expires, because a replica that is behind might show it later.
const releaseScript = guard + `
redis.call('SET', holderKey, 'released', 'PX', term)
return answer('ok')`

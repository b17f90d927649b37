-- The script with which release 0.2.0 takes the log over.
local fenceKey, holderKey, logKey, draftKey = unpack(KEYS)
local fence, term = ARGV[1], ARGV[2]
local now = redis.call('TIME')
local stored = redis.call('GET', fenceKey) or ''
local function epoch(f) return tonumber(string.match(f, '^%d+') or '0') end
local function answer(status, ...) return {status, now[1] * 1000000 + now[2], ...} end
local holder = redis.call('GET', holderKey)
if holder == fence then holder = false end
if holder and holder ~= 'released' then return answer('held') end
if ARGV[holder and 4 or 5] ~= 'true' then return answer('early') end
fence = string.format('%.0f:%s', math.max(epoch(stored) + 1, now[1] * 1000 + math.floor(now[2] / 1000)), ARGV[3])
redis.call('SET', fenceKey, fence)
redis.call('SET', holderKey, fence, 'PX', term)
redis.call('UNLINK', draftKey)
return answer('ok', fence)

#include "script.h"

#include <string.h>

#include "fault.h"

/* KEYS: data, order, and while there is a snapshot old, old_order.
 * ARGV: meta before, meta after, runs, meta of the snapshot or "", memory (0: enough, 1: short, 2: the
 * batch may exceed it), then the runs: "P" has pairs of key and value, "D" has keys.
 * With a fifth key, the number of pieces follows instead of the runs.  That hash has the pieces, which
 * together are the runs as bulk strings.  If one is missing, a write shows why Redis has refused it.
 *
 * Whatever can fail fails before the first write, because Redis does not take back what a script has
 * written.  It looks at maxmemory before the first write only, and only for commands that can take
 * memory; HDEL cannot.  So when memory is short, a batch that makes nothing larger begins with an HDEL
 * and passes.  The arguments of one call are limited by the stack of Lua. */
#define APPLY_LUA                                                                                  \
    "local data, order, old, old_order = KEYS[1], KEYS[2], KEYS[3], KEYS[4]\n"                     \
    "local call, ARGV = redis.call, ARGV\n"                                                        \
    "local now = call('HGET', data, '')\n"                                                         \
    "if now == ARGV[2] then return 1 end\n"                                                        \
    "if now ~= ARGV[1] then return now or '' end\n"                                                \
    "if call('HLEN', data) ~= call('ZCARD', order) + 1 then return 2 end\n"                        \
    "if redis.acl_check_cmd then\n"                                                                \
    "  for _, name in ipairs({'HSET', 'HDEL', 'ZADD', 'ZREM'}) do\n"                               \
    "    if not redis.acl_check_cmd(name, data, '0', '') then\n"                                   \
    "      return redis.error_reply('NOPERM no permission to run ' .. name)\n"                     \
    "    end\n"                                                                                    \
    "  end\n"                                                                                      \
    "end\n"                                                                                        \
    "if KEYS[5] then\n"                                                                            \
    "  local pieces = {}\n"                                                                        \
    "  for i = 1, tonumber(ARGV[6]) do\n"                                                          \
    "    pieces[i] = call('HGET', KEYS[5], ARGV[2] .. ' ' .. i)\n"                                 \
    "    if not pieces[i] then\n"                                                                  \
    "      call('HDEL', KEYS[5], '')\n"                                                            \
    "      return redis.error_reply('TRYAGAIN a piece of a write is missing')\n"                   \
    "    end\n"                                                                                    \
    "  end\n"                                                                                      \
    "  local text, at = table.concat(pieces), 1\n"                                                 \
    "  ARGV = {unpack(ARGV, 1, 5)}\n"                                                              \
    "  while at <= #text do\n"                                                                     \
    "    local _, head, len = string.find(text, '^%$(%d+)..', at)\n"                               \
    "    ARGV[#ARGV + 1] = string.sub(text, head + 1, head + len)\n"                               \
    "    at = head + len + 3\n"                                                                    \
    "  end\n"                                                                                      \
    "end\n"                                                                                        \
    "local function each(run)\n"                                                                   \
    "  local at = 6\n"                                                                             \
    "  for kind, count in string.gmatch(ARGV[3], '(%a)(%d+)') do\n"                                \
    "    local width = kind == 'P' and 2 or 1\n"                                                   \
    "    local last = at + count * width - 1\n"                                                    \
    "    for i = at, last, 1000 do run(width, i, math.min(i + 999, last)) end\n"                   \
    "    at = last + 1\n"                                                                          \
    "  end\n"                                                                                      \
    "end\n"                                                                                        \
    "if ARGV[5] == '1' then\n"                                                                     \
    "  local more = 0\n"                                                                           \
    "  each(function(width, i, j)\n"                                                               \
    "    for k = i, j, width do\n"                                                                 \
    "      local was = call('HSTRLEN', data, ARGV[k])\n"                                           \
    "      if width == 1 then more = more - was\n"                                                 \
    "      else more = more + #ARGV[k + 1] - was + (was == 0 and #ARGV[k] + 100 or 0) end\n"       \
    "    end\n"                                                                                    \
    "  end)\n"                                                                                     \
    "  if more > 0 then return redis.error_reply('OOM the batch needs memory') end\n"              \
    "end\n"                                                                                        \
    "if ARGV[5] ~= '0' then call('HDEL', data, '') end\n"                                          \
    "if ARGV[4] ~= '' then\n"                                                                      \
    "  local is_kept = call('HGET', old, '') == ARGV[4]\n"                                         \
    "  if not is_kept and ARGV[4] == ARGV[1] then\n"                                               \
    "    if call('EXISTS', old, old_order) > 0 then call('UNLINK', old, old_order) end\n"          \
    "    call('HSET', old, '', ARGV[4])\n"                                                         \
    "    is_kept = true\n"                                                                         \
    "  end\n"                                                                                      \
    "  if is_kept then each(function(width, i, j)\n"                                               \
    "    for k = i, j, width do\n"                                                                 \
    "      if call('HEXISTS', old, ARGV[k]) == 0 then\n"                                           \
    "        call('HSET', old, ARGV[k], call('HGET', data, ARGV[k]) or '')\n"                      \
    "        call('ZADD', old_order, '0', ARGV[k])\n"                                              \
    "      end\n"                                                                                  \
    "    end\n"                                                                                    \
    "  end) end\n"                                                                                 \
    "end\n"                                                                                        \
    "each(function(width, i, j)\n"                                                                 \
    "  if width == 1 then\n"                                                                       \
    "    if call('HDEL', data, unpack(ARGV, i, j)) > 0 then\n"                                     \
    "      call('ZREM', order, unpack(ARGV, i, j))\n"                                              \
    "    end\n"                                                                                    \
    "  elseif call('HSET', data, unpack(ARGV, i, j)) > 0 then\n"                                   \
    "    local names = {}\n"                                                                       \
    "    for k = i, j, 2 do names[k - i + 1] = '0' names[k - i + 2] = ARGV[k] end\n"               \
    "    call('ZADD', order, unpack(names))\n"                                                     \
    "  end\n"                                                                                      \
    "end)\n"                                                                                       \
    "call('HSET', data, '', ARGV[2])\n"                                                            \
    "return 0\n"

/* KEYS: data, order.  ARGV: most bytes, then keys.
 * Answers with the meta field and the values of the first keys, at least of one. */
#define GET_LUA                                                                                    \
    "local call, data, room = redis.call, KEYS[1], tonumber(ARGV[1])\n"                            \
    "local reply, has_miss = {call('HGET', data, '')}, false\n"                                    \
    "if not reply[1] then return {''} end\n"                                                       \
    "for i = 2, #ARGV do\n"                                                                        \
    "  local value = call('HGET', data, ARGV[i])\n"                                                \
    "  reply[i] = value\n"                                                                         \
    "  if value then room = room - #value else has_miss = true end\n"                              \
    "  if room <= 0 then break end\n"                                                              \
    "end\n"                                                                                        \
    "if has_miss and call('HLEN', data) ~= call('ZCARD', KEYS[2]) + 1 then return 2 end\n"         \
    "return reply\n"

/* KEYS: data, order, and for a snapshot old, old_order.
 * ARGV: from, to (as ZRANGEBYLEX wants them), most keys, most bytes, meta of the snapshot or "",
 * and one more if the greatest key comes first.
 * Answers with the meta field, then for the content and for what was kept for the snapshot: whether
 * that is all, and pairs. */
#define PAGE_LUA                                                                                   \
    "local call = redis.call\n"                                                                    \
    "local now = call('HGET', KEYS[1], '')\n"                                                      \
    "if not now then return {''} end\n"                                                            \
    "if call('HLEN', KEYS[1]) ~= call('ZCARD', KEYS[2]) + 1 then return 2 end\n"                   \
    "local most, room = tonumber(ARGV[3]), tonumber(ARGV[4])\n"                                    \
    "local is_whole = true\n"                                                                      \
    "local function page(data, order)\n"                                                           \
    "  local range = ARGV[6] and 'ZREVRANGEBYLEX' or 'ZRANGEBYLEX'\n"                              \
    "  local names = call(range, order, ARGV[1], ARGV[2], 'LIMIT', '0', ARGV[3])\n"                \
    "  local pairs, bytes, is_all = {}, 0, #names < most\n"                                        \
    "  for k = 1, #names do\n"                                                                     \
    "    if bytes >= room then is_all = false break end\n"                                         \
    "    local value = call('HGET', data, names[k])\n"                                             \
    "    if not value then is_whole = false return 0, {} end\n"                                    \
    "    pairs[2 * k - 1], pairs[2 * k] = names[k], value\n"                                       \
    "    bytes = bytes + #names[k] + #value\n"                                                     \
    "  end\n"                                                                                      \
    "  return is_all and 1 or 0, pairs\n"                                                          \
    "end\n"                                                                                        \
    "local old_all, old = 1, {}\n"                                                                 \
    "if ARGV[5] ~= '' and ARGV[5] ~= now then\n"                                                   \
    "  if call('HGET', KEYS[3], '') ~= ARGV[5] then return 5 end\n"                                \
    "  if call('HLEN', KEYS[3]) ~= call('ZCARD', KEYS[4]) + 1 then return 5 end\n"                 \
    "  old_all, old = page(KEYS[3], KEYS[4])\n"                                                    \
    "end\n"                                                                                        \
    "local all, pairs = page(KEYS[1], KEYS[2])\n"                                                  \
    "if not is_whole then return 2 end\n"                                                          \
    "return {now, all, pairs, old_all, old}\n"

/* KEYS: all.  ARGV: meta that was seen or "", meta to begin anew with, whether to begin anew.  Whole
 * content is only read.  The first write is one that Redis allows also when its memory is used up. */
#define OPEN_LUA                                                                                   \
    "local call = redis.call\n"                                                                    \
    "local now = call('HGET', KEYS[1], '') or ''\n"                                                \
    "if ARGV[3] ~= '1' and now ~= '' and\n"                                                        \
    "  call('HLEN', KEYS[1]) == call('ZCARD', KEYS[2]) + 1 then return 0 end\n"                    \
    "if now ~= ARGV[1] then return 3 end\n"                                                        \
    "call('UNLINK', unpack(KEYS))\n"                                                               \
    "call('HSET', KEYS[1], '', ARGV[2])\n"                                                         \
    "return 4\n"

/* KEYS: all.  ARGV: the beginnings of the meta field, up to the epoch, that may be there (the second one
 * after a commit of which nobody knows what came), the new meta field, how many keys there are now. */
#define COMMIT_LUA                                                                                 \
    "local call = redis.call\n"                                                                    \
    "local now = call('HGET', KEYS[1], '')\n"                                                      \
    "if now == ARGV[3] then call('UNLINK', KEYS[5], KEYS[6]) return 1 end\n"                       \
    "local epoch = now and string.sub(now, 1, #ARGV[1])\n"                                         \
    "if now and epoch ~= ARGV[1] and epoch ~= ARGV[2] then return now end\n"                       \
    "local count = tonumber(ARGV[4])\n"                                                            \
    "if call('HLEN', KEYS[5]) ~= count or call('ZCARD', KEYS[6]) ~= count then return 2 end\n"     \
    "call('HSET', KEYS[5], '', ARGV[3])\n"                                                         \
    "call('UNLINK', KEYS[1], KEYS[2], KEYS[3], KEYS[4])\n"                                         \
    "call('RENAME', KEYS[5], KEYS[1])\n"                                                           \
    "if count > 0 then call('RENAME', KEYS[6], KEYS[2]) end\n"                                     \
    "return 0\n"

const char *const script_texts[SCRIPT_COUNT] = {
    [SCRIPT_APPLY] = APPLY_LUA, [SCRIPT_GET] = GET_LUA,       [SCRIPT_PAGE] = PAGE_LUA,
    [SCRIPT_OPEN] = OPEN_LUA,   [SCRIPT_COMMIT] = COMMIT_LUA,
};

void script_begin(struct wire *wire, const struct scripts *scripts, enum script script,
                  struct script_keys keys, size_t arguments)
{
    bool is_whole = scripts == NULL || scripts->sha[script][0] == '\0';

    wire_begin(wire, 3 + keys.count + arguments);
    wire_add_text(wire, is_whole ? "EVAL" : "EVALSHA");
    wire_add_text(wire, is_whole ? script_texts[script] : scripts->sha[script]);
    wire_add_number(wire, keys.count);
    for (unsigned i = 0; i < keys.count; i++)
        wire_add_text(wire, keys.names[i]);
}

void script_write_piece(struct wire *wire, const char *key, const char *field,
                        struct dkv_slice piece)
{
    /* The HDEL lets it pass maxmemory, at which the batch as a whole is judged. */
    static const char text[] = "redis.call('HDEL', KEYS[1], '')\n"
                               "return redis.call('HSET', KEYS[1], ARGV[1], ARGV[2])\n";

    wire_begin(wire, 6);
    wire_add_text(wire, "EVAL");
    wire_add_text(wire, text);
    wire_add_number(wire, 1);
    wire_add_text(wire, key);
    wire_add_text(wire, field);
    wire_add(wire, piece.data, piece.len);
}

bool script_is_unknown(const char *text)
{
    return strncmp(text, "NOSCRIPT", 8) == 0 || fault_of_reply(text).kind == FAULT_COMMAND_DENIED;
}

local M = {}

function M.split(subject, regex, options, ctx, limit, parts)
  subject, parts = tostring(subject), parts or {}
  local count, start = 0, ctx and ctx.pos or 1
  local search, limited = start, limit and limit > 0
  local function add(part)
    count = count + 1
    parts[count] = part
  end
  local pieces = 1
  while search <= #subject and not (limited and pieces >= limit) do
    local position = { pos = search }
    local match, err = ngx.re.match(subject, regex, options, position)
    if err then return nil, err end
    if not match then break end
    if position.pos == start then -- an empty match splits after the next character
      search = search + 1
    else
      add(subject:sub(start, position.pos - #match[0] - 1))
      if match[1] then add(match[1]) end
      start, search, pieces = position.pos, position.pos, pieces + 1
    end
  end
  add(subject:sub(start))
  while not limited and count > 1 and parts[count] == "" do
    parts[count] = nil
    count = count - 1
  end
  parts[count + 1] = nil
  return parts
end

function M.opt() end -- its only option sizes the stack of PCRE's JIT

return M

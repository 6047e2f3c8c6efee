local M = {}

function M.strip(text)
  text = text == nil and "" or tostring(text)
  return text:match("^.*%S", text:find("%S") or #text + 1) or ""
end

-- Splits at a plain separator, or at whitespace if there is none.
function M.split(text, separator, limit)
  if not separator then return M.split(M.strip(text):gsub("%s+", " "), " ", limit) end
  local parts, start = {}, 1
  if text == "" then return parts end
  while separator ~= "" and #parts + 1 ~= limit do
    local from, to = text:find(separator, start, true)
    if not from then break end
    table.insert(parts, text:sub(start, from - 1))
    start = to + 1
  end
  table.insert(parts, text:sub(start))
  return parts
end

function M.replace_dashes(text) return (text:gsub("%-", "_")) end
function M.replace_dashes_lower(text) return M.replace_dashes(text:lower()) end

return M

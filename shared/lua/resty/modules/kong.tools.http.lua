local M = {}

function M.encode_args(args, raw)
  local parts = {}
  for name, value in pairs(args) do table.insert(parts, ngx.encode_args { [name] = value }) end
  table.sort(parts)
  local query = table.concat(parts, "&")
  return raw and ngx.unescape_uri(query) or query
end

function M.validate_header_name(name)
  if name == nil or name == "" then return nil, "no header name provided" end
  if not name:find("[^%w_-]") then return name end
  return nil, "bad header name '" .. name .. "', allowed characters are A-Z, a-z, 0-9, '_', and '-'"
end

return M

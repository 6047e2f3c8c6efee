local matcher = require "resty.ipmatcher"
local network = require("sluice.tools").network

local M = { is_valid_ipv4 = matcher.parse_ipv4, is_valid_ipv6 = matcher.parse_ipv6 }

function M.is_valid_ip(text) return M.is_valid_ipv4(text) or M.is_valid_ipv6(text) end
function M.is_valid_ip_or_cidr(text) return network(text) ~= nil end

function M.hostname_type(name)
  return name:find(":.*:") and "ipv6" or name:find("^[%d.:]+$") and "ipv4" or "name"
end

return M

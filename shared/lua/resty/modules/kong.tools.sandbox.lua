-- Compiles code from a plugin's config under the rules of untrusted_lua.
local compile = require("sluice.node").compile

local M = { configuration = { enabled = kong.configuration.untrusted_lua ~= "off" } }

function M.sandbox(source, options) return (assert(compile(source, options and options.env))) end

function M.validate_safe(source)
  local fn, err = compile(source)
  return fn ~= nil, err and "Error parsing function: " .. err
end

return M

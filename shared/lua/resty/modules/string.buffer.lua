-- The text operations of LuaJIT's string buffers.
local Buffer = {}

function Buffer:put(...)
  for _, piece in ipairs { ... } do table.insert(self.pieces, tostring(piece)) end
  return self
end

function Buffer:set(text)
  self.pieces = { text }
  return self
end

function Buffer:putf(...) return self:put(string.format(...)) end
function Buffer:reset() return self:set("") end
function Buffer:tostring() return table.concat(self.pieces) end
Buffer.free = Buffer.reset

function Buffer:get(length)
  local text = self:tostring()
  self:set(text:sub((length or #text) + 1))
  return text:sub(1, length or #text)
end

local meta = { __index = Buffer, __tostring = Buffer.tostring, __len = function(b) return #b:tostring() end }

return { new = function() return setmetatable({ pieces = {} }, meta) end }

-- RSA, ECDSA and Ed25519 keys.
local native = require "sluice.pkey"

local Key = { PADDINGS = { RSA_PKCS1_PADDING = 1, RSA_PKCS1_OAEP_PADDING = 4, RSA_PKCS1_PSS_PADDING = 6 } }
local meta = { __index = Key }

local function wrap(handle, err, private)
  if not handle then return nil, "pkey.new: " .. err end
  return setmetatable({ handle = handle, private = private }, meta)
end

function Key.new(source)
  if type(source) == "string" then return wrap(native.parse(source)) end
  local o = source or {}
  return wrap(native.generate(o.type or "RSA", o.bits or 2048, o.curve or "prime256v1"))
end

function Key.istype(value) return getmetatable(value) == meta end
function Key:is_private() return self.private end
function Key:to_PEM(part) return self:tostring(part) end

function Key:tostring(part, format)
  return native.export(self.handle, part == "private" or part == "PrivateKey", format or "PEM")
end

-- The input is a message or a resty.openssl.digest.
local function message_of(input, digest)
  if type(input) == "table" then return table.concat(input.input), input.name end
  return input, digest or "sha256"
end

function Key:sign(input, digest, padding, options)
  local message, name = message_of(input, digest)
  if options and options.ecdsa_use_raw then return native.jws_sign("ES" .. name:sub(-3), self.handle, message) end
  return native.sign(self.handle, message, name, padding)
end

function Key:verify(signature, input, digest, padding, options)
  local message, name = message_of(input, digest)
  local valid, err
  if options and options.ecdsa_use_raw then
    valid = native.jws_verify("ES" .. name:sub(-3), self.handle, message, signature)
  else
    valid, err = native.verify(self.handle, message, name, padding, signature)
  end
  if valid then return true end
  return false, err or "pkey:verify: bad signature"
end

function Key:encrypt(data, padding, o) return native.crypt(self.handle, true, data, padding, o and o.oaep_md) end
function Key:decrypt(data, padding, o) return native.crypt(self.handle, false, data, padding, o and o.oaep_md) end

return Key

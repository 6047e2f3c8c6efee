-- The interface of lua-resty-http. Go's net/http writes and parses the messages.
local http_headers = require "resty.http_headers"
local split_url = require("sluice.tools").split_url

local PORTS = { http = 80, https = 443 }
local CHUNK = 65536

local Client = { _VERSION = "0.17.2", _USER_AGENT = "lua-resty-http/0.17.2 (Lua) ngx_lua/10026" }
local meta = { __index = Client }

function Client.new() return setmetatable({ sock = ngx.socket.tcp() }, meta) end
function Client:set_timeout(ms) return self.sock:settimeout(ms) end
function Client:set_timeouts(...) return self.sock:settimeouts(...) end
function Client:get_reused_times() return self.sock:getreusedtimes() end
function Client:close() return self.sock:close() end

local function refuse_proxy(options)
  if options and (options.http_proxy or options.https_proxy) then
    error("resty.http: forward proxies are not supported by Sluice", 0)
  end
end

function Client:set_proxy_options(options) refuse_proxy(options) end

function Client:ssl_handshake(...)
  self.ssl = true
  return self.sock:sslhandshake(...)
end

function Client:set_keepalive(...)
  if not self.must_close then return self.sock:setkeepalive(...) end
  self.sock:close()
  return 2, "connection must be closed"
end

local function connect(self, scheme, host, port, o)
  refuse_proxy(o.proxy_opts)
  port = port or PORTS[scheme]
  local verify, name = o.ssl_verify ~= false, o.ssl_server_name or host
  local identity = (o.ssl_cas or "") .. (o.ssl_client_cert or "") .. (o.ssl_client_priv_key or "")
  local pool = o.pool or table.concat({ scheme or "", host, port or "", name, tostring(verify), identity }, " ")
  local ok, err = self:connect(host, port, { pool = pool, pool_size = o.pool_size })
  if ok and scheme == "https" then
    return self:ssl_handshake(nil, name, verify, nil, o.ssl_cas, o.ssl_client_cert, o.ssl_client_priv_key)
  end
  return ok, err
end

function Client:connect(host, port, options)
  if type(host) == "table" then return connect(self, host.scheme, host.host, host.port, host) end
  self.host, self.port, self.ssl, self.must_close = host, tonumber(port), false, false
  return self.sock:connect(host, port, options)
end

function Client:parse_uri(uri, query_in_path)
  local u = split_url(uri)
  if not (PORTS[u.scheme or ""] and u.host) then return nil, "bad uri: " .. uri end
  local parts = { u.scheme, u.host, tonumber(u.port or PORTS[u.scheme]), u.path or "/" }
  if query_in_path == false then
    parts[5] = u.query or ""
  elseif u.query then
    parts[4] = parts[4] .. "?" .. u.query
  end
  return parts
end

local function host_header(self)
  if not self.port then return "localhost" end
  local host = self.host:find("^[%x.]*:") and "[" .. self.host .. "]" or self.host
  return self.port == (self.ssl and 443 or 80) and host or host .. ":" .. self.port
end

local function request(self, params, path, query)
  if type(query) == "table" then query = ngx.encode_args(query) end
  if query and query ~= "" then path = path .. "?" .. query:gsub("^%?", "") end

  local headers = http_headers.new()
  for name, value in pairs(params.headers or {}) do headers[name] = value end
  headers.Host = headers.Host or host_header(self)
  headers["User-Agent"] = headers["User-Agent"] or Client._USER_AGENT

  local body = params.body or ""
  if type(body) == "function" then
    body = {}
    repeat
      local piece, err = params.body()
      if err then return nil, err end
      body[#body + 1] = piece
    until not piece
  end

  local sock = self.sock
  local response, err, must_close = sock:_http_request((params.method or "GET"):upper(), path, headers, body)
  if not response then return nil, err end
  self.must_close = must_close
  http_headers.wrap(response.headers)
  function response.read_body() return sock:_http_body() end
  function response.body_reader(size)
    local piece, failure = sock:_http_body(size or CHUNK)
    return piece ~= "" and piece or nil, failure
  end
  return response
end

function Client:request(params) return request(self, params, params.path or "/", params.query) end

function Client:request_uri(uri, params)
  params = params or {}
  local result, err = self:parse_uri(uri, false)
  if not result then return nil, err end
  local scheme, host, port, path, query = unpack(result)
  result, err = connect(self, scheme, host, port, params)
  if result then result, err = request(self, params, params.path or path, params.query or query) end
  if result then result.body, err = result:read_body() end
  if err or params.keepalive == false then
    self:close()
  else
    self:set_keepalive(params.keepalive_timeout, params.keepalive_pool)
  end
  if err then return nil, err end
  return result, nil
end

function Client.get_client_body_reader()
  ngx.req.read_body()
  local body = ngx.req.get_body_data()
  return body and require("ltn12").source.string(body)
end

return Client

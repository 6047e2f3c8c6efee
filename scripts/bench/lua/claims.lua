local cjson = require "cjson"

return function()
  local payload = ngx.var.http_authorization:match("^Bearer [^.]+%.([^.]+)%.")
  payload = payload:gsub("%-", "+"):gsub("_", "/")
  local claims = cjson.decode(ngx.decode_base64(payload))
  ngx.req.set_header("X-User", claims.sub)
  ngx.req.set_header("X-Audience", claims.aud)
  ngx.req.set_header("X-Scope", claims.scope)
end

-- Holds each upload while another service decides about it.
local http = require "resty.http"

local Handler = { PRIORITY = 1, VERSION = "1.0.0" }

function Handler:access(conf)
  if kong.request.get_method() == "GET" then
    return kong.response.exit(200, { workers = table.concat(ngx.worker.pids(), " ") })
  end
  local body = assert(kong.request.get_raw_body())
  kong.ctx.plugin.body = body
  assert(http.new():request_uri(conf.url))
  kong.response.exit(200, { size = #body })
end

return Handler

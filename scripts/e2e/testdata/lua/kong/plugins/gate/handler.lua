local Handler = { PRIORITY = 1, VERSION = "1.0.0" }
local ticks = 0

function Handler:init_worker()
  ngx.timer.every(0.02, function(_, step) ticks = ticks + step end, 1)
end

function Handler:certificate(conf)
  if ngx.var.ssl_server_name == conf.deny then return ngx.exit(ngx.ERROR) end
end

function Handler:rewrite()
  if ticks < 3 then return kong.response.exit(503) end
  local function size() return #kong.request.get_raw_body() end
  local first, second = ngx.thread.spawn(size), ngx.thread.spawn(size)
  kong.response.exit(200, { first = select(2, ngx.thread.wait(first)), second = select(2, ngx.thread.wait(second)) })
end

return Handler

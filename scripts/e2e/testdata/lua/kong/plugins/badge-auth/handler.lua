local Handler = { PRIORITY = 1200, VERSION = "1.2.3" }
local configs, last_event

function Handler:init_worker()
  kong.worker_events.register(function(data) last_event = data.operation .. ":" .. data.entity.code end, "crud", "badges")
end

function Handler:configure(list) configs = list and #list end

function Handler:access(conf)
  assert(conf.methods[kong.request.get_method()], "unexpected method")
  local code = kong.request.get_header(conf.header)
  local badge = code and kong.cache:get("badge " .. code, nil, kong.db.badges.select_by_code, kong.db.badges, code)
  if not badge then return kong.response.exit(401, { message = last_event }) end
  kong.client.authenticate(kong.db.consumers:select(badge.consumer), badge)
end

function Handler:response()
  kong.response.exit(200, { message = kong.client.get_consumer().username .. " " .. configs })
end

return Handler

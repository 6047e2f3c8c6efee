local function now_ms() return math.floor(ngx.now() * 1000 + 0.5) end

return {
  get_now_ms = now_ms,
  get_updated_now = ngx.now,
  get_updated_now_ms = now_ms,
  get_start_time_ms = function() return ngx.req.start_time() * 1000 end,
  time_ns = function() return now_ms() * 1e6 end,
}

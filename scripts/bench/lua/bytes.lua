return function()
  ngx.req.read_body()
  local body = ngx.req.get_body_data()
  local a, b = 1, 0
  for i = 1, #body do
    a = (a + body:byte(i)) % 65521
    b = (b + a) % 65521
  end
  ngx.req.set_header("X-Checksum", tostring(b * 65536 + a))
end

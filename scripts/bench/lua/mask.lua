local cjson = require "cjson"

return function()
  ngx.req.read_body()
  local document = cjson.decode(ngx.req.get_body_data())
  for _, customer in ipairs(document.customers) do
    customer.email = "***"
    customer.phone = "***" .. customer.phone:sub(-4)
  end
  ngx.req.set_body_data(cjson.encode(document))
end

local typedefs = require "kong.db.schema.typedefs"

return {
  name = "badge-auth",
  fields = {
    { protocols = typedefs.protocols_http },
    { config = { type = "record", fields = {
      { header = typedefs.header_name { default = "X-Badge" } },
      { methods = { type = "set", elements = typedefs.http_method, default = { "GET" } } },
    } } },
  },
}

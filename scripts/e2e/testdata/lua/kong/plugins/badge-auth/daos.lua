local typedefs = require "kong.db.schema.typedefs"

return {
  {
    name = "badges",
    primary_key = { "id" },
    endpoint_key = "code",
    cache_key = { "code" },
    fields = {
      { id = typedefs.uuid },
      { created_at = typedefs.auto_timestamp_s },
      { consumer = { type = "foreign", reference = "consumers", required = true, on_delete = "cascade" } },
      { code = { type = "string", required = true, unique = true } },
    },
  },
}

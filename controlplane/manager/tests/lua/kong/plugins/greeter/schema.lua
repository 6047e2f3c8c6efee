return {
  name = "greeter",
  fields = {
    { config = { type = "record", fields = {
      { greeting = { type = "string", required = true } },
      { times = { type = "integer", required = true, default = 1 } },
    } } },
  },
}

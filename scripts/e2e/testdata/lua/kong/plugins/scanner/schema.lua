return {
  name = "scanner",
  fields = { { config = { type = "record", fields = { { url = { type = "string", required = true } } } } } },
}

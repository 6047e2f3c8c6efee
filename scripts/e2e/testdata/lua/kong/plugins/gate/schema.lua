return {
  name = "gate",
  fields = { { config = { type = "record", fields = { { deny = { type = "string", default = "denied.test" } } } } } },
}

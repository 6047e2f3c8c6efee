example: {header_filter: ['kong.response.clear_header("X-Powered-By")']}
failure: |
  A function is stopped after `untrusted_lua_max_instructions` (20 million), after 10 s in library calls, or above
  `untrusted_lua_max_memory` (64 MiB per CPU). `pcall` cannot catch this. The log names the function, and in phases before the
  response body the client gets 500. Reading a request body over 16 MiB returns nil and an error.
reach_reviewed: true
form: {access: ["-- two lines\nreturn"]}
cases:
  - config: {body_filter: ["local body = kong.response.get_raw_body() if body then kong.response.set_raw_body(body .. ' ') end"]}
    stream_error: Internal
benchmark: {config: {header_filter: ["kong.response.set_header('x-lua', '1')"]}}
denials:
  - config: {access: ['if kong.request.get_header("X-Deny") then return kong.response.exit(403) end']}
    denied: {headers: {X-Deny: a}}
    status: 403

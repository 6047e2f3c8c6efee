local rules = {
  { name = "sql", pattern = [[\b(union\s+select|drop\s+table|insert\s+into)\b]] },
  { name = "script", pattern = [[<script[^>]*>|javascript:|\bon(error|load)\s*=]] },
  { name = "path", pattern = [[\.\./|/etc/passwd]] },
  { name = "shell", pattern = [[[;|&]\s*(cat|curl|wget|bash)\b]] },
  { name = "card", pattern = [[\b\d{4}[ -]?\d{4}[ -]?\d{4}[ -]?\d{4}\b]] },
  { name = "secret", pattern = [[(password|secret|api_?key)\s*[=:]\s*\w+]] },
}

return function()
  ngx.req.read_body()
  local body = ngx.req.get_body_data()
  local found = {}
  for _, rule in ipairs(rules) do
    if ngx.re.find(body, rule.pattern, "ijo") then
      found[#found + 1] = rule.name
    end
  end
  ngx.req.set_header("X-Findings", #found > 0 and table.concat(found, ",") or "none")
end

local Greeter = { PRIORITY = 10, VERSION = "1.0.0" }

function Greeter:access(conf)
  kong.service.request.set_header("X-Greeting", conf.greeting:rep(conf.times))
end

return Greeter

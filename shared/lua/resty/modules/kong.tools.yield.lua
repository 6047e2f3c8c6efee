return { yield = function() ngx.sleep(0) end }

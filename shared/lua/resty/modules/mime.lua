return { b64 = function(text) return ngx.encode_base64(text) end, unb64 = ngx.decode_base64 }

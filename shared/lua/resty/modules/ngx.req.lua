return { add_header = kong.service.request.add_header }

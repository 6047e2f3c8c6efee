return { add_header = kong.response.add_header }

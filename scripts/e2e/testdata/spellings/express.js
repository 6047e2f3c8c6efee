// node express.js PORT
const app = require('express')()
const secret = (request, response) => response.set('X-Secret', '1').end()

app.use('/api/admin', secret)
app.all('/exact', secret)
app.get('/report', secret)
app.delete('/items', secret)
app.use((request, response) => response.end())
app.listen(process.argv[2], '127.0.0.1')

// node express.js MODULE PORT
const app = require(process.argv[2])()
const secret = (request, response) => response.set('X-Secret', '1').end()

app.use('/api/admin', secret)
app.all('/exact', secret)
app.get('/report', secret)
app.delete('/items', secret)
app.use((request, response) => response.end())
app.listen(process.argv[3], '127.0.0.1')

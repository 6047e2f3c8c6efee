// Makes the calls of coding agents with the official SDKs, through the nodes at PROXY_URL and OTHER_PROXY_URL.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import Anthropic from '@anthropic-ai/sdk'
import OpenAI from 'openai'

const sse = (data) => `data: ${JSON.stringify(data)}\n\n`
const usage = { input_tokens: 40, output_tokens: 60 }
const stored = new Map()
let misses = 0

// responses plays the Responses API. The first letter of a key is its account.
function responses(request, body) {
  const account = request.headers.authorization[0]
  const [, id, action] = request.url.match(/responses\/(resp_\w+)\/?(\w*)/) ?? []
  const encrypted = body.input?.[0].encrypted_content
  const wanted = id ?? body.previous_response_id
  if (encrypted && encrypted !== account) return [400, { error: { code: 'invalid_encrypted_content' } }]
  if (wanted && stored.get(wanted)?.account !== account) {
    misses++
    return id ? [404, { error: { message: 'not found' } }] : [400, { error: { code: 'previous_response_not_found' } }]
  }
  if (request.headers['x-busy'] === account) return [429, { error: { message: 'busy' } }]
  if (id) return [200, { ...stored.get(id), status: action === 'cancel' ? 'cancelled' : 'completed' }]
  const { background, instructions, previous_response_id = null } = body
  const response = { metadata: { id: 'mine' }, instructions, id: `resp_${stored.size}`, object: 'response', account, background, previous_response_id, output: [], usage }
  stored.set(response.id, response)
  if (body.stream) return [200, sse({ type: 'response.created', response: { ...response, usage: null } }) + sse({ type: 'response.completed', response })]
  return [200, background ? { ...response, usage: null } : response]
}

// chat calls the first tool twice, with one index.
function chat(_, body) {
  if (/"name":"[^"]{65}/.test(JSON.stringify(body))) return [400, { error: { message: 'name too long' } }]
  const calls = [1, 2].map((n) => ({ index: 0, id: `call_${n}`, type: 'function', function: { name: body.tools[0].function.name, arguments: `{"n":${n}}` } }))
  if (!body.stream) return [200, { choices: [{ message: { tool_calls: calls }, finish_reason: 'tool_calls' }] }]
  const chunks = calls.map((call) => ': thinking\n\n' + sse({ choices: [{ delta: { tool_calls: [call] } }] }))
  return [200, chunks.join('') + sse({ choices: [{ delta: {}, finish_reason: 'tool_calls' }] }) + 'data: [DONE]\n\n']
}

const messages = () => [200, { content: [], usage: { ...usage, iterations: [{ type: 'compaction', ...usage }, { type: 'message', ...usage }] } }]

const server = createServer(async (request, response) => {
  const [status, reply] = { responses, chat, messages }[request.url.split(/[/?]/)[1]](request, JSON.parse(await text(request) || '{}'))
  const streams = typeof reply === 'string'
  response.writeHead(status, { 'content-type': streams ? 'text/event-stream' : 'application/json' }).end(streams ? reply : JSON.stringify(reply))
}).listen(0, '127.0.0.1')
await once(server, 'listening')
after(() => server.close())
const mock = `http://127.0.0.1:${server.address().port}`

const target = (key, api = 'responses') => ({
  route_type: api === 'responses' ? 'llm/v1/responses' : 'llm/v1/chat', auth: { header_name: 'Authorization', header_value: key },
  model: { provider: api === 'messages' ? 'anthropic' : 'openai', name: 'm', options: { upstream_url: `${mock}/${api}`, anthropic_version: '1' } },
})
const accounts = (keys, balancer = { retries: 0 }) => ({ name: 'ai-proxy-advanced', config: { balancer, targets: keys.map((key) => target(key)) } })
const forAnthropic = (api) => ({ name: 'ai-proxy', config: { ...target('a', api), llm_format: 'anthropic' } })
const budget = (limit) => ({ name: 'ai-rate-limiting-advanced', config: { strategy: 'local', policies: [{ limits: [{ limit, window_size: 31536000 }] }] } })
const route = ([name, plugins]) => ({ paths: [`/${name}`], plugins })
const routes = Object.entries({
  balanced: [accounts(['a', 'b', 'c']), { name: 'ai-prompt-guard', config: { deny_patterns: ['forbidden'] } }],
  rotated: [accounts(['a2', 'b2', 'c2'], { failover_criteria: ['http_429', 'non_idempotent'] })],
  shared: [accounts(['a', 'a2'])],
  reordered: [accounts(['c', 'a', 'b'])],
  priority: [accounts(['a', 'b', 'c'], { algorithm: 'priority' })],
  budget: [accounts(['a', 'b']), budget(250)],
  tools: [forAnthropic('chat')],
  compaction: [forAnthropic('messages'), budget(150)],
}).map(route)
const trial = { name: 'trial', url: mock, plugins: [budget(150)], routes: [route(['trial', [accounts(['a']), { ...budget(1), log_only: true }]])] }
const loaded = await fetch(`${process.env.ADMIN_URL}/config`, {
  method: 'POST', headers: { 'content-type': 'application/json', 'x-sluice-wait': 'all' },
  body: JSON.stringify({ _format_version: '3.0', services: [{ name: 'agents', url: mock, routes }, trial] }),
})
assert.equal(loaded.status, 201, await loaded.text())

const client = (SDK, path, node = process.env.PROXY_URL) => new SDK({ baseURL: `${node}/${path}`, apiKey: 'unused', maxRetries: 0 })
const here = (path) => client(OpenAI, path).responses
const there = (path) => client(OpenAI, path, process.env.OTHER_PROXY_URL).responses
const ask = { model: 'm', input: 'Hi' }
const spent = { status: 429, message: /AI token rate limit exceeded/ }

test('keys that share their responses leave IDs as they are', async () => {
  const api = here('shared')
  await assert.rejects(api.retrieve('resp_none'), /404 not found/)
  const first = await api.create(ask)
  const second = await api.create({ ...ask, previous_response_id: first.id })
  assert.ok(stored.has(first.id) && stored.has(second.id))
})

test('another node goes straight to the account of a response', async () => {
  const first = await here('balanced').create(ask)
  for (let i = 0; i < 3; i++) await here('balanced').retrieve(first.id) // shows the node that the accounts differ
  const seen = new Set()
  misses = 0
  for (const stream of [false, true, true]) {
    const create = (api, request) => stream ? api.stream(request).finalResponse() : api.create(request)
    const { id, account, metadata } = await create(here('balanced'), { ...ask, instructions: 'long '.repeat(5000) })
    seen.add(account)
    assert.equal(metadata.id, 'mine')
    for (const api of [there('balanced'), there('rotated')]) {
      assert.equal((await create(api, { ...ask, previous_response_id: id })).previous_response_id, id)
      assert.equal((await api.compact({ model: 'm', previous_response_id: id })).account, account)
      assert.equal((await api.retrieve(id)).id, id)
      assert.equal((await api.cancel(id)).status, 'cancelled')
      await assert.rejects(api.create({ ...ask, previous_response_id: id }, { headers: { 'x-busy': account } }), /429 busy/)
      await api.delete(id)
    }
  }
  assert.deepEqual([seen.size, misses], [3, 0])
})

test('the account is found without a correct tag', async () => {
  const api = there('reordered')
  for (const path of ['balanced', 'priority', 'priority', 'priority']) {
    const { id, account } = await here(path).create(ask)
    assert.equal(stored.has(id), path === 'priority')
    assert.equal((await api.retrieve(id)).id, id)
    assert.equal((await api.cancel(id)).id, id)
    assert.equal((await api.stream({ ...ask, previous_response_id: id }).finalResponse()).account, account)
    assert.equal((await api.create({ ...ask, input: [{ type: 'reasoning', encrypted_content: account }] })).account, account)
  }
  misses = 0
  await assert.rejects(api.create({ ...ask, previous_response_id: 'resp_none' }), { code: 'previous_response_not_found' })
  await assert.rejects(api.retrieve('resp_none'), /404 not found/)
  assert.equal(misses, 6)
})

test('the guard checks the text beside an image', async () => {
  const show = (text) => here('balanced').create({ ...ask, input: [{ role: 'user', content: [{ type: 'input_text', text }, { type: 'input_image', image_url: 'data:,' }] }] })
  await show('What is this?')
  await assert.rejects(show('forbidden'), { status: 400 })
})

test('a background response is charged once, and can be canceled over budget', async () => {
  const api = here('budget')
  const polled = await api.create({ ...ask, background: true })
  const streamed = await api.stream({ ...ask, background: true }).finalResponse()
  for (const { id } of [polled, polled, streamed]) await api.retrieve(id)
  await api.create(ask)
  await assert.rejects(api.create(ask), spent)
  await api.cancel(polled.id)
})

test('a log-only budget leaves the enforcing one in charge', async () => {
  await here('trial').create(ask)
  assert.deepEqual((await here('trial').stream(ask).finalResponse()).usage, usage)
  await assert.rejects(here('trial').create(ask), spent)
})

const question = { model: 'm', max_tokens: 9, messages: [{ role: 'user', content: 'Hi' }] }

test('compaction is charged', async () => {
  const api = client(Anthropic, 'compaction').messages
  await api.create(question)
  await assert.rejects(api.create(question), (e) => e.error.error.type === 'rate_limit_error')
})

test('tools keep their long names and their own arguments', async () => {
  const api = client(Anthropic, 'tools').messages
  const tools = ['a', 'b'].map((end) => ({ name: 'mcp__'.repeat(15) + end, input_schema: { type: 'object' } }))
  const { name } = tools[0]
  const first = await api.stream({ ...question, tools, tool_choice: { type: 'tool', name } }).finalMessage()
  const second = await api.create({ ...question, tools, messages: [...question.messages, { role: 'assistant', content: first.content }] })
  for (const { content } of [first, second]) assert.deepEqual(content.map((b) => [b.name, b.input.n]), [[name, 1], [name, 2]])
})

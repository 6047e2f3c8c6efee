// The official client calls the official server through a gateway at ADMIN_URL and PROXY_URL.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { AgentCard, SendMessageRequest, Task, TaskState, TaskStatusUpdateEvent } from '@a2a-js/sdk'
import { ClientFactory, JsonRpcTransportFactory, RestTransportFactory } from '@a2a-js/sdk/client'
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server'
import { agentCardHandler, jsonRpcHandler, restHandler, UserBuilder } from '@a2a-js/sdk/server/express'
import express from 'express'

const app = express()
const server = app.listen(0, '127.0.0.1')
await once(server, 'listening')
server.unref()
after(() => server.closeAllConnections())
const origin = `http://127.0.0.1:${server.address().port}`
const base = `${process.env.PROXY_URL}/public/`

const card = AgentCard.fromJSON({
  name: 'agent',
  capabilities: { streaming: true, extendedAgentCard: true },
  supportedInterfaces: [
    { url: `${origin}/agent/rpc`, protocolBinding: 'JSONRPC', protocolVersion: '1.0' },
    { url: `${origin}/agent/rest`, protocolBinding: 'HTTP+JSON', protocolVersion: '1.0' },
  ],
})
let mayFinish
const executor = {
  async execute({ taskId, contextId }, bus) {
    bus.publish(AgentEvent.task(Task.fromJSON({ id: taskId, contextId, status: { state: 'TASK_STATE_WORKING' } })))
    await mayFinish
    bus.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status: { state: 'TASK_STATE_COMPLETED' } })))
    bus.finished()
  },
}
const requestHandler = new DefaultRequestHandler(card, new InMemoryTaskStore(), executor, undefined, undefined, undefined, card)
const options = { requestHandler, userBuilder: UserBuilder.noAuthentication }
app.use('/agent/.well-known/agent-card.json', agentCardHandler({ agentCardProvider: requestHandler }))
app.use('/agent/rpc', jsonRpcHandler(options))
app.use('/agent/rest', restHandler(options))
const entries = []
app.post('/log', express.json(), (request, response) => {
  entries.push(...(request.body.ai?.a2a.rpc ?? []))
  response.end()
})

async function eventually(check, describe) {
  for (let tries = 0; !(await check()); tries++) {
    if (tries === 3000) assert.fail(describe())
    await setTimeout(20)
  }
}

const logged = (want) => eventually(
  () => entries.some((entry) => Object.keys(want).every((key) => entry[key] === want[key])),
  () => JSON.stringify({ want, entries }),
)

for (const [path, body] of [
  ['services', { name: 'agent', url: `${origin}/agent` }],
  ['plugins', { name: 'ai-a2a-proxy', config: { logging: { log_statistics: true } } }],
  ['plugins', { name: 'http-log', config: { http_endpoint: `${origin}/log` } }],
  ['plugins', { name: 'proxy-cache', config: { strategy: 'memory', content_type: ['application/json; charset=utf-8'] } }],
  ['services/agent/routes', { paths: ['/public'] }],
]) {
  const response = await fetch(`${process.env.ADMIN_URL}/${path}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })
  assert.equal(response.status, 201, await response.text())
}
// The clients get their card from the cache.
await eventually(async () => (await fetch(`${base}.well-known/agent-card.json`)).headers.get('x-cache-status') === 'Hit', () => 'the card is not cached')

const message = () => SendMessageRequest.fromJSON({ message: { messageId: crypto.randomUUID(), role: 'ROLE_USER', parts: [{ text: 'Hello' }] } })

for (const [binding, Transport, notFound] of [['jsonrpc', JsonRpcTransportFactory, '-32001'], ['rest', RestTransportFactory, 'NOT_FOUND']]) {
  test(binding, { timeout: 120_000 }, async () => {
    const client = await new ClientFactory({ transports: [new Transport()] }).createFromUrl(base)
    const extended = await client.getAgentCard()
    assert.deepEqual(extended.supportedInterfaces.map((entry) => entry.url), [`${base}rpc`, `${base}rest`])

    const task = await client.sendMessage(message())
    await logged({ binding, method: 'message/send', task_id: task.id, context_id: task.contextId, task_state: 'completed' })
    await assert.rejects(client.getTask({ id: 'missing' }), /not found/i)
    await logged({ binding, method: 'tasks/get', error: notFound })

    // The task ends only after its first event has arrived, so a buffered stream would hang.
    let finish
    mayFinish = new Promise((resolve) => { finish = resolve })
    const states = []
    for await (const event of client.sendMessageStream(message())) {
      states.push(event.payload.value.status.state)
      finish()
    }
    assert.deepEqual(states, [TaskState.TASK_STATE_WORKING, TaskState.TASK_STATE_COMPLETED])
    await logged({ binding, method: 'message/stream', streaming: true, sse_events_count: 2, task_state: 'completed' })
  })
}

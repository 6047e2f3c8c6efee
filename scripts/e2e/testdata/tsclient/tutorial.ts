// The steps of docs/how-to/getting-started.md. It prints a line for each, and last the line with which a node joins.
import createClient from 'openapi-fetch'
import type { paths } from './sluice.js'

declare const process: { argv: string[] }

const [baseUrl, proxy, upstream] = process.argv.slice(2)
const admin = createClient<paths>({ baseUrl, headers: { 'X-Sluice-Wait': 'all' } })
const params = { path: { services: 'demo', routes: 'demo', consumers: 'alice' } }
const asAlice = { headers: { apikey: 'alice-key' } }

async function must<T>(call: Promise<{ data?: T; error?: unknown }>): Promise<T> {
  const { data, error } = await call
  if (data === undefined) throw new Error(JSON.stringify(error))
  return data
}

async function eventually<T>(read: () => Promise<T | undefined>): Promise<T> {
  for (const deadline = Date.now() + 120_000; Date.now() < deadline; ) {
    const value = await read()
    if (value !== undefined) return value
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  throw new Error(`timed out: ${read}`)
}

const service = await must(admin.POST('/services', { body: { name: 'demo', url: upstream } }))
const id: string = service.id
const route = await must(admin.POST('/services/{services}/routes', { params, body: { name: 'demo', paths: ['/demo'] } }))
console.log('route', route.service?.id === id, (await fetch(`${proxy}/demo/orders`)).status)

await must(admin.PATCH('/services/{services}', { params, body: { protocol: 'https' } }))
const path = { id: (await fetch(`${proxy}/demo`)).headers.get('x-kong-request-id') ?? '' }
const failed = await eventually(async () => (await admin.GET('/debug/requests/{id}', { params: { path } })).data)
console.log('mistake', failed.status, failed.service?.name)
await must(admin.PATCH('/services/{services}', { params, body: { protocol: 'http' } }))

await must(admin.POST('/routes/{routes}/plugins', { params, body: { name: 'key-auth' } }))
await must(admin.POST('/consumers', { body: { username: 'alice' } }))
await must(admin.POST('/consumers/{consumers}/key-auth', { params, body: { key: 'alice-key' } }))
console.log('key', (await fetch(`${proxy}/demo`)).status, (await fetch(`${proxy}/demo`, asAlice)).status)

const limit = await must(admin.POST('/consumers/{consumers}/plugins', { params, body: { name: 'rate-limiting', config: { month: 3, policy: 'cluster' } } }))
const statuses: number[] = []
for (let i = 0; i < 4; i++) statuses.push((await fetch(`${proxy}/demo`, asAlice)).status)
console.log('limit', limit.name === 'rate-limiting' && limit.config.month, ...statuses)

const usage = await eventually(async () => {
  const { data } = await admin.GET('/consumers/{consumers}/usage', { params })
  return data?.requests === 5 && data.quotas.length > 0 ? data : undefined
})
console.log('usage', usage.requests, usage.statuses['429'], usage.quotas[0].remaining)

const token = await must(admin.POST('/clustering/tokens', {}))
console.log(token.join)

// This file is only compiled. The compiler fails if a line after @ts-expect-error has no error.
import createClient from 'openapi-fetch'
import type { components, operations, paths } from './sluice.js'

const admin = createClient<paths>()
const params = { path: { services: 's', consumers: 'c', plugins: 'p', upstreams: 'u', vaults: 'v' } }

export async function right() {
  await admin.POST('/services', { body: { host: 'h' } })
  await admin.POST('/services', { body: { url: 'http://h' } })
  await admin.PATCH('/services/{services}', { params, body: { path: null } })
  await admin.POST('/routes', { body: { paths: ['/a'], protocols: ['http', 'ws'], service: { name: 's' } } })
  await admin.POST('/consumers/{consumers}/key-auth', { params })
  await admin.POST('/key-auths', { body: { consumer: { username: 'c' } } })
  await admin.POST('/plugins', { body: { name: 'cors' } })
  await admin.POST('/plugins', { body: { name: 'http-log', config: { http_endpoint: 'http://h' } } })
  await admin.PATCH('/plugins/{plugins}', { params, body: { config: { minute: 5 } } })
  await admin.PUT('/upstreams/{upstreams}', { params, body: {} })
  await admin.PUT('/vaults/{vaults}', { params, body: { name: 'env' } })
  await admin.POST('/rbac/users', { body: { name: 'n', user_token: 't' } })
  await admin.POST('/batch', { body: { operations: [{ method: 'POST', path: '/consumers', body: { username: 'u' } }] } })
  await admin.POST('/rollouts', { body: { stages: [{ percent: 10 }], config: { _format_version: '3.0', services: [] } } })
  await admin.GET('/usage', { params: { query: { size: 10 } } })
}

export async function wrong() {
  // @ts-expect-error: paths is a list
  await admin.POST('/routes', { body: { paths: 5 } })
  // @ts-expect-error: there is no such protocol
  await admin.POST('/routes', { body: { protocols: ['gopher'] } })
  // @ts-expect-error: a service needs a body
  await admin.POST('/services', {})
  // @ts-expect-error: a service needs a host or a url
  await admin.POST('/services', { body: { name: 's' } })
  // @ts-expect-error: the host cannot be null
  await admin.POST('/services', { body: { host: null } })
  // @ts-expect-error: the port is a number
  await admin.POST('/services', { body: { host: 'h', port: '80' } })
  // @ts-expect-error: retries is a number
  await admin.PATCH('/services/{services}', { params, body: { retries: 'many' } })
  // @ts-expect-error: the path names no consumer
  await admin.POST('/key-auths', { body: { key: 'k' } })
  // @ts-expect-error: there is no such plugin
  await admin.POST('/plugins', { body: { name: 'key-atuh' } })
  // @ts-expect-error: the limit is a number
  await admin.POST('/plugins', { body: { name: 'rate-limiting', config: { minute: 'five' } } })
  // @ts-expect-error: the plugin needs an endpoint
  await admin.POST('/plugins', { body: { name: 'http-log' } })
  // @ts-expect-error: there is no such role
  await admin.POST('/admin-tokens', { body: { name: 'n', role: 'boss' } })
  // @ts-expect-error: there is no such field, which openapi-fetch finds only with satisfies
  await admin.POST('/routes', { body: { paths: ['/a'], strip_pth: true } satisfies components['schemas']['routes.new'] })
}

// Untyped is the name of each operation that has a JSON response of unknown type.
type Bodies<Responses> = { [Status in keyof Responses]: Responses[Status] extends { content: { 'application/json': infer Body } } ? Body : never }
type Untyped = {
  [Name in keyof operations]: unknown extends Bodies<operations[Name]['responses']>[keyof operations[Name]['responses']] ? Name : never
}[keyof operations]

export const untyped: Record<Untyped, never> = {}

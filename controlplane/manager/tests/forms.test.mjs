// What forms create must serve requests. Groups, conditions, the search and warnings follow the schemas' hints.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { after, before, describe, test } from 'node:test'
import { accessible, admin, choose, close, eventually, shot, tab } from './lib/browser.mjs'
import { fillField, save } from './lib/form.mjs'

const workspace = `forms-${Date.now().toString(36)}`
const create = (path, body) => admin('POST', `/${workspace}/${path}`, body)
const proxyURL = process.env.PROXY_URL ?? 'http://127.0.0.1:8000'

describe('forms', () => {
  let t
  let page
  const upstream = createServer((request, response) => response.end(request.url))
  const field = (name) => page.getByTestId(`ff-config.${name}`)
  before(async () => {
    await once(upstream.listen(0, '127.0.0.1'), 'listening')
    await admin('PUT', `/workspaces/${workspace}`, {})
    t = await tab({ workspace })
    page = t.page
  })
  after(async () => {
    await close()
    upstream.close().closeAllConnections()
    await admin('DELETE', `/workspaces/${workspace}?cascade=true`)
  })

  test('a request passes through what the forms create', async () => {
    const submit = async (path, inputs, more) => {
      await t.go(path)
      for (const [id, text] of Object.entries(inputs)) await page.getByTestId(id).fill(text)
      await more?.()
      const entity = await save(page, 201)
      await page.waitForURL((url) => !url.pathname.endsWith('/create'))
      return entity
    }
    const responds = (status, text, headers) => eventually(async () => {
      const response = await fetch(`${proxyURL}/${workspace}/7`, { headers })
      assert.deepEqual([response.status, (await response.text()).includes(text)], [status, true])
    })
    const pool = await submit('/upstreams/create', { 'upstreams-form-name': `${workspace}.internal` })
    await create(`upstreams/${pool.id}/targets`, { target: `127.0.0.1:${upstream.address().port}` })
    const service = await submit('/services/create', { 'gateway-service-url-input': `http://${pool.name}/orders` })
    const route = await submit('/routes/create', { 'route-form-paths-input-1': `/${workspace}` }, () => choose(page, 'route-form-service-id', service.id))
    await responds(200, '/orders/7')

    const plugin = await submit(`/plugins/key-auth/create?routeId=${route.id}`, {})
    assert.deepEqual(plugin.route, { id: route.id })
    await responds(401, 'No API key')
    const consumer = await submit('/consumers/create', { 'consumer-form-username': 'ann' })
    const { key } = await submit(`/consumers/${consumer.id}/credentials/key-auth/create`, {})
    await responds(200, '/orders/7', { apikey: key })
    await t.check()
  })

  test('openid-connect starts with the client, and warns about any token', async () => {
    await t.go('/plugins/openid-connect/create')
    const { y } = await field('client_secret.0').boundingBox()
    assert.ok(y < 900, `the client secret is at ${y} px`)
    await page.getByTestId('field-warning').getByText('any token of the issuer').waitFor()
    await shot(page, 'form-oidc')
    await field('audience_required.0').fill('orders')
    await page.getByTestId('field-warning').waitFor({ state: 'detached' })

    const redis = page.getByRole('button', { name: 'Session storage in Redis' })
    assert.equal(await redis.count(), 0)
    await page.getByTestId('form-search').fill('session storage')
    await choose(page, 'ff-config.session_storage', 'redis')
    assert.equal(await field('issuer').count(), 0)
    await page.getByTestId('form-search').fill('')
    await field('redis.host').waitFor()
    await accessible(page, 'openid-connect')
    await t.check()
  })

  test('a field without effect is shown if it is set or invalid', async () => {
    await t.go('/plugins/rate-limiting/create')
    assert.equal(await field('redis.host').count(), 0)
    await page.getByTestId('form-search').fill('redis port')
    await field('redis.port').fill('many')
    await page.getByTestId('form-search').fill('')
    await field('minute').fill('5')
    await save(page, 400)
    await page.getByTestId('field-error-config.redis.port').waitFor()
    await shot(page, 'form-error')
    await field('redis.port').fill('6380')
    const plugin = await save(page, 201)

    await page.getByTestId('header-edit-button').click()
    assert.equal(await field('redis.port').inputValue(), '6380')
    assert.match(await page.getByTestId('field-note').innerText(), /unless "Policy" is redis/)
    await admin('DELETE', `/${workspace}/plugins/${plugin.id}`)
    await t.check({ expect: [400] })
  })

  test('a scope that was typed but not chosen does not make a global plugin', async () => {
    await t.go('/plugins/cors/create')
    await page.getByTestId('ff-service').fill('no-such-service')
    await page.getByTestId('plugin-create-form-submit').click()
    await page.getByTestId('form-error').getByText('typed but not chosen').waitFor()
    assert.ok(!(await admin('GET', `/${workspace}/plugins`)).data.some(({ name }) => name === 'cors'))
  })

  test('an error opens its group', async () => {
    await t.go('/plugins/tcp-log/create')
    await fillField(page, 'config', { host: '127.0.0.1', port: 9 })
    const group = page.getByRole('button', { name: 'Other settings' })
    await group.click()
    await field('timeout').fill('soon')
    await group.click()
    await save(page, 400)
    await page.getByTestId('field-error-config.timeout').waitFor()
  })

  test('maps and optional records can be emptied', async () => {
    const plugin = await create('plugins', {
      name: 'http-log',
      config: { http_endpoint: 'http://127.0.0.1:9', headers: { 'X-A': '1', 'X-B': '2' } },
      enabled: false,
    })
    await t.go(`/plugins/http-log/${plugin.id}/edit`)
    await page.getByRole('button', { name: 'Remove Headers 1' }).click()
    assert.deepEqual((await save(page, 200)).config, { ...plugin.config, headers: { 'X-B': '2' } })

    const config = { account_email: 'a@example.com', api_uri: 'http://127.0.0.1:9', storage: 'kong', account_key: { key_id: 'k' } }
    const acme = await create('plugins', { name: 'acme', config, enabled: false })
    await t.go(`/plugins/acme/${acme.id}/edit`)
    await field('account_key.key_id').fill('')
    assert.equal((await save(page, 200)).config.account_key, null)
    await t.check({ expect: [400] })
  })
})

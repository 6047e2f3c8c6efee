// From the overview to the cause of a failed request, with real traffic through a data plane.
import assert from 'node:assert/strict'
import { get } from 'node:https'
import { after, before, describe, test } from 'node:test'
import { accessible, admin, adminURL, close, eventually, shot, tab } from './lib/browser.mjs'

const run = Date.now().toString(36)
const workspace = `walk-problems-${run}`
const proxyURL = process.env.PROXY_URL?.replace(/\/$/, '')
const call = (method, path, body) => admin(method, `/${workspace}/${path}`, body)

/** Sends requests until one gets the status, and returns its ID. */
const provoke = (path, status) => eventually(async () => {
  const response = await fetch(`${proxyURL}/${run}/${path}`)
  assert.equal(response.status, status)
  return response.headers.get('X-Kong-Request-Id')
})

describe('problems', { skip: !proxyURL && 'needs a data plane' }, () => {
  let t
  let refused
  before(async () => {
    await admin('PUT', `/workspaces/${workspace}`, {})
    t = await tab({ workspace, theme: 'dark', width: 1440, height: 900 })
  })
  after(async () => {
    await close()
    await admin('DELETE', `/workspaces/${workspace}?cascade=true`)
  })

  test('an empty gateway shows the first steps, and the navigation fits', async () => {
    const { page } = t
    await t.open('/')
    await page.getByTestId('first-steps').getByRole('link', { name: 'Publish an API' }).waitFor()
    const version = page.getByTestId('sluice-version')
    assert.equal(await version.innerText(), `Sluice ${(await admin('GET', '/')).sluice_version}`)
    const last = await page.getByRole('button', { name: 'More', exact: true }).boundingBox()
    assert.ok(last.y + last.height <= (await version.boundingBox()).y, `the navigation ends at ${last.y + last.height}`)
  })

  test('the overview lists failing services and unhealthy targets', async () => {
    const { page } = t
    await call('PUT', 'upstreams/pool', { healthchecks: { passive: { unhealthy: { tcp_failures: 1 } } } })
    for (const target of [new URL(adminURL).host, '127.0.0.1:9']) await call('POST', 'upstreams/pool/targets', { target })
    await call('PUT', 'services/shop', { host: 'pool', path: '/status' })
    await call('PUT', 'services/down', { url: 'http://127.0.0.1:9', retries: 1 })
    for (const [service, name] of [['shop', 'open'], ['shop', 'locked'], ['down', 'broken']]) {
      await call('PUT', `services/${service}/routes/${name}`, { paths: [`/${run}/${name}`], methods: ['GET'] })
    }
    await call('POST', 'routes/locked/plugins', { name: 'key-auth' })
    refused = await provoke('locked', 401)
    for (let i = 0; i < 10; i++) await provoke('open', 200)
    await provoke('broken', 502)

    const problems = page.getByTestId('overview-problems').getByRole('listitem')
    await problems.filter({ hasText: /Failing service\s*down\s*100% of 1 request failed with 502/ }).waitFor()
    await problems.filter({ hasText: /Unhealthy target\s*pool\s*127.0.0.1:9/ }).waitFor()
    assert.doesNotMatch(await page.getByTestId('overview-problems').innerText(), /sluice requests/)
    // The traffic is polled separately from the problems.
    await eventually(async () => {
      assert.equal(await page.getByTestId('first-steps').count(), 0)
      assert.match(await page.getByTestId('overview-services').locator('tbody tr').first().innerText(), /^down/)
    })
    await shot(page, 'problems')
    await accessible(page, 'problems')
  })

  test('a problem leads to the failed request and its route', async () => {
    const { page } = t
    await page.getByTestId('overview-problems').getByRole('link', { name: 'Failed requests' }).click()
    const rows = page.getByTestId('failed-requests').locator('tbody tr')
    await rows.getByText('502', { exact: true }).waitFor()
    assert.equal(await rows.count(), 1)
    await rows.getByRole('link').first().click()
    await page.getByTestId('request-detail').locator('tr', { hasText: /127.0.0.1:9.*refused/ }).first().waitFor()
    await accessible(page, 'a failed request')
    await page.getByRole('link', { name: 'broken' }).click()
    await page.getByTestId('entity-activity').getByText('100%').waitFor()
    await rows.getByText('502', { exact: true }).waitFor()
  })

  test('a request is found by its status or ID, and explained', async () => {
    const { page } = t
    await t.go('/requests')
    await page.getByTestId('requests-status').fill('401')
    await page.getByTestId('requests-search').click()
    await page.getByText('502', { exact: true }).waitFor({ state: 'detached' })
    await page.getByTestId(`request-${refused}`).waitFor()
    await page.getByTestId('requests-id').fill(refused)
    await page.getByTestId('requests-id').press('Enter')
    await page.getByTestId('request-detail').getByRole('link', { name: 'key-auth' }).waitFor()
    await page.getByTestId('request-explain').click()
    await page.getByTestId('explain-plugin-key-auth').waitFor()
    await page.getByTestId('explain-method').selectOption('POST')
    await page.getByTestId('explain-submit').click()
    await page.getByTestId('explain-nearest').locator('tr', { hasText: /^locked\s*method POST/ }).waitFor()
  })

  test('explain gets the SNI of a recorded request, and says that its headers are missing', async () => {
    const { page } = t
    await call('PUT', 'services/down/routes/picky', { paths: [`/${run}/picky`], snis: ['s.test'], headers: { 'x-v': ['2'] } })
    const id = await eventually(async () => {
      const options = { servername: 's.test', rejectUnauthorized: false, agent: false, headers: { 'X-V': '2' } }
      const response = await new Promise((resolve, reject) => get(`${process.env.PROXY_TLS_URL}/${run}/picky`, options, resolve).on('error', reject))
      assert.equal(response.resume().statusCode, 502)
      return response.headers['x-kong-request-id']
    })
    await eventually(() => call('GET', `debug/requests/${id}`))
    await t.go(`/requests/${id}`)
    await page.getByTestId('request-explain').click()
    await page.getByTestId('explain-recorded').getByText('are not recorded').waitFor()
    await page.getByTestId('explain-differs').getByText('matched route picky').waitFor()
    assert.equal(await page.getByTestId('explain-sni').inputValue(), 's.test')
    assert.equal(await page.getByTestId('explain-port').inputValue(), new URL(process.env.PROXY_TLS_URL).port)
    await shot(page, 'explain-recorded')
    await accessible(page, 'a recorded request, explained')
    await page.getByTestId('explain-headers').fill('X-V: 2')
    await page.getByTestId('explain-submit').click()
    await page.getByTestId('explain-result').locator('tr', { hasText: /^picky.*wins/s }).waitFor()
    assert.equal(await page.getByTestId('explain-differs').count(), 0)
  })

  test('a service shows its health, also on a phone', async () => {
    const { page } = t
    await page.setViewportSize({ width: 360, height: 740 })
    await t.go(`/services/${(await call('GET', 'services/shop')).id}`)
    await page.getByTestId('entity-activity').getByRole('link', { name: '1 of 2' }).waitFor()
    await page.getByTestId(`request-${refused}`).waitFor()
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360)
    assert.equal(await page.locator('.sidebar-menu-toggle .line').first().evaluate((line) => getComputedStyle(line).backgroundColor), 'rgb(255, 255, 255)')
  })

  test('the page of a service that refuses every request says so, and names its mistakes', async () => {
    const { page } = t
    const service = await call('PUT', 'services/closed', { url: 'http://127.0.0.1:9' })
    await call('PUT', 'services/closed/routes/closed', { paths: [`/${run}/closed`] })
    await call('POST', 'routes/closed/plugins', { name: 'acl', config: { allow: ['staff'] } })
    await page.setViewportSize({ width: 1440, height: 900 })
    await t.go(`/services/${service.id}`)
    const problems = page.getByTestId('entity-problems').getByRole('listitem')
    await problems.filter({ hasText: /No authentication\s*acl\s*on route closed.*Add an authentication plugin/ }).waitFor()
    for (let i = 0; i < 100; i++) await provoke('closed', 401)
    await problems.filter({ hasText: /Requests refused.*401/ }).waitFor()
    await page.getByTestId('overview-tiles').getByText('got 4xx').waitFor()
    await shot(page, 'service-problems')
    await accessible(page, 'the problems of a service')
  })

  test('the page of a repaired service says that its latest requests succeed', async () => {
    const service = await call('PUT', 'services/mended', { url: 'http://127.0.0.1:9', retries: 0 })
    await call('PUT', 'services/mended/routes/mended', { paths: [`/${run}/mended`], methods: ['GET'] })
    for (let i = 0; i < 100; i++) await provoke('mended', 502)
    await call('PATCH', 'services/mended', { url: `${adminURL}/status` })
    await t.go(`/services/${service.id}`)
    await eventually(async () => {
      await provoke('mended', 200)
      assert.match(await t.page.getByTestId('overview-tiles').innerText(), /but none of the latest/)
      assert.match(await t.page.getByTestId('recovered').innerText({ timeout: 200 }), /Recovered.*mended/s)
    })
  })

  // The data plane is shared with other tests, so these problems are made up. TestFaultsOfTheFleet finds them.
  test('the overview lists nodes that are disconnected, lag or hold entities back', async () => {
    const { page } = t
    await page.route('**/clustering/problems*', async (route) => {
      const node = { kind: 'data_planes', id: 'n', name: 'edge' }
      const data = [
        { check: 'held_back', title: 'Held back', entity: { kind: 'plugins', id: 'p', name: 'http-log', workspace }, message: 'no such secret', fix: '' },
        { check: 'node_disconnected', title: 'Disconnected node', entity: node, fix: 'If it is gone for good, run: sluice nodes forget ID' },
        { check: 'node_lagging', title: 'Lagging node', entity: node, message: 'it is 9 seconds behind', fix: '' },
      ]
      await route.fulfill({ response: await route.fetch(), json: { data, total: 3 } })
    })
    await t.go('/')
    for (const text of [/Disconnected node.*sluice nodes forget/, /Held back\s*http-log.*no such secret/, /Lagging node.*9 seconds behind/]) {
      await page.getByTestId('overview-problems').getByRole('listitem').filter({ hasText: text }).waitFor()
    }
    await t.check()
    await page.unrouteAll({ behavior: 'ignoreErrors' })
  })

  // These take a minute of traffic to arise, so they are made up. TestDays finds them.
  test('a hang links to its aborted requests, and a deleted route only to the history', async () => {
    const { page } = t
    await page.route('**/clustering/problems*', async (route) => {
      const service = { kind: 'services', id: 's', name: 'shop', workspace }
      const deleted = { kind: 'routes', id: 'r', name: 'checkout', workspace }
      const data = [
        { check: 'failing_service', title: 'Failing service', entity: service, fix: 'See the requests with: sluice requests --outcome aborted' },
        { check: 'unrouted_requests', title: 'Route lost its requests', entity: deleted, fix: '' },
      ]
      await route.fulfill({ response: await route.fetch(), json: { data, total: 2 } })
    })
    await t.go('/')

    const rows = page.getByTestId('overview-problems').getByRole('listitem')
    await rows.filter({ hasText: 'shop' }).getByRole('link', { name: 'Aborted requests' }).waitFor()
    assert.deepEqual(await rows.filter({ hasText: 'checkout' }).getByRole('link').allInnerTexts(), ['History'])
    await page.unrouteAll({ behavior: 'ignoreErrors' })
  })
})

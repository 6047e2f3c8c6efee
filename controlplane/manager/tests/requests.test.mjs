// The callers and the consumer filter of Failed Requests.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { accessible, admin, close, eventually, shot, tab } from './lib/browser.mjs'

const proxy = process.env.PROXY_URL
const workspace = `requests-${Date.now().toString(36)}`
const call = (method, path, body) => admin(method, `/${workspace}/${path}`, body)

after(close)

test("a part of a consumer's name finds its requests", { skip: !proxy && 'PROXY_URL is not set: the Go test TestManager sets it' }, async (context) => {
  await admin('PUT', `/workspaces/${workspace}`, {})
  context.after(() => admin('DELETE', `/workspaces/${workspace}?cascade=true`))
  await call('POST', 'plugins', { name: 'key-auth' })
  await call('POST', 'plugins', { name: 'request-termination', config: { status_code: 418 } })
  await call('POST', 'routes', { paths: [`/${workspace}`] })
  for (const username of ['acme', 'Big-Acme', 'bob']) {
    await call('POST', 'consumers', { username })
    await call('POST', `consumers/${username}/key-auth`, { key: workspace + username })
    await eventually(async () => assert.equal((await fetch(`${proxy}/${workspace}?apikey=${workspace}${username}`)).status, 418))
  }

  const t = await tab({ width: 360 })
  const { page } = t
  const whole = page.getByLabel("Match the consumer's whole name")
  const shows = (names) => eventually(async () => {
    assert.deepEqual((await page.getByTestId('failed-requests').locator('a[href*="/consumers/"]').allInnerTexts()).sort(), names)
  })
  await t.open(`/${workspace}/requests`)
  await shows(['Big-Acme', 'acme', 'bob'])
  await page.getByTestId('requests-consumer').fill('CME')
  await page.keyboard.press('Enter')
  await shows(['Big-Acme', 'acme'])
  await page.reload()
  await shows(['Big-Acme', 'acme'])

  await t.open(`/${workspace}/requests?consumer=acme`)
  await shows(['acme'])
  await shot(page, 'requests-consumer')
  await accessible(page, 'the consumer filter')
  assert.ok(await whole.isChecked())
  await whole.uncheck()
  await shows(['Big-Acme', 'acme'])
  await t.check()
  await t.close()
})

test('a request shows its verified caller, as text', { skip: !proxy && 'PROXY_URL is not set: the Go test TestManager sets it' }, async (context) => {
  const space = `${workspace}-callers`
  const name = `<b>Ann</b>.${'x'.repeat(60)}@example.com`
  await admin('PUT', `/workspaces/${space}`, {})
  context.after(() => admin('DELETE', `/workspaces/${space}?cascade=true`))
  await admin('POST', `/${space}/plugins`, { name: 'htpasswd-auth', config: { htpasswd: `${name}:{PLAIN}right` } })
  await admin('POST', `/${space}/plugins`, { name: 'request-termination', config: { status_code: 403 } })
  await admin('POST', `/${space}/routes`, { paths: [`/${space}`] })
  const send = async (password, status) => {
    let id
    await eventually(async () => {
      const response = await fetch(`${proxy}/${space}`, { headers: { Authorization: `Basic ${btoa(`${name}:${password}`)}` } })
      assert.equal(response.status, status)
      id = response.headers.get('X-Kong-Request-Id')
    })
    await eventually(() => admin('GET', `/debug/requests/${id}`))
    return id
  }
  const verified = await send('right', 403)
  const claimed = await send('wrong', 401)

  for (const width of [1280, 360]) {
    const t = await tab({ width })
    const { page } = t
    const callerOf = (id) => page.getByTestId(`request-${id}`).getByTestId('request-caller').innerText()
    await t.open(`/${space}/requests`)
    assert.equal(await callerOf(verified), name)
    assert.equal(await callerOf(claimed), '–')
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), `the page is wider than ${width} px`)
    await shot(page, `requests-caller-${width}`)
    await accessible(page, 'the callers')

    await page.getByTestId(`request-${verified}`).getByRole('link').first().click()
    assert.equal(await page.getByTestId('request-detail').getByTestId('request-caller').innerText(), name)
    await t.check()
    await t.close()
  }
})

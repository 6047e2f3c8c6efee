// Logs in and out of each route in Chromium. Logins start on one data plane and end on the other.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { chromium } from 'playwright-core'

const [first, second, ...routes] = process.argv.slice(2)
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
  args: [
    '--no-sandbox',
    '--disable-gpu',
    '--disable-dev-shm-usage',
    '--no-proxy-server',
    // The provider's pages link to web fonts.
    '--host-resolver-rules=MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
  ],
})
const page = await browser.newPage()
page.setDefaultTimeout(90_000)
let callback
page.on('request', (request) => {
  if (new URL(request.url()).pathname.endsWith('/callback')) callback = request
})
const cookieHeader = async () => (await page.context().cookies(first)).map((c) => `${c.name}=${c.value}`).join('; ')

// Returns the Authorization header that the upstream received.
async function visit(url) {
  const response = await page.goto(url)
  assert.equal(response.request().redirectedFrom(), null, 'the session is accepted without a new login')
  const { headers } = await response.json()
  assert.deepEqual(headers['X-Email'], ['alice@example.test'])
  assert.deepEqual(headers['X-Consumer-Username'], ['Alice'])
  return headers.Authorization[0]
}

async function loginAndOut(route) {
  const start = `${first}/${route}/page?tab=1`
  await page.goto(start)
  const loginCookie = await cookieHeader()
  await page.fill('[name=login]', 'alice')
  await page.fill('[name=password]', 'any')
  await page.click('button:text("Sign-in")')
  await page.click('button:text("Continue")')
  await page.waitForURL((url) => url.hostname === '127.0.0.1')
  assert.equal(page.url(), start, await page.content())
  assert.ok(callback.url().startsWith(second))

  const replayed = await fetch(callback.url().replace(second, first), {
    method: callback.method(),
    body: callback.postData(),
    headers: { cookie: loginCookie, 'content-type': 'application/x-www-form-urlencoded' },
    redirect: 'manual',
  })
  assert.match(await replayed.text(), /replayed login state/)

  let token = await visit(`${second}/${route}`)
  if (route === 'none') {
    // This client's access tokens last two seconds.
    while ((await visit(`${second}/${route}`)) === token) await setTimeout(200)
  }
  token = await visit(`${first}/${route}`)

  const cookie = await cookieHeader()
  await page.goto(`${second}/${route}/logout`)
  if (route !== 'tls_client_auth') {
    const userinfo = await fetch(`http://127.0.0.1:${new URL(page.url()).port}/me`, { headers: { authorization: token } })
    assert.equal(userinfo.status, 401, 'the provider has revoked the token')
  }
  await page.click('button[value=yes]')
  await page.waitForURL(`${first}/bye`)
  const copied = await fetch(`${first}/${route}`, { headers: { cookie }, redirect: 'manual' })
  assert.equal(copied.status, 302, 'a copy of the cookie is useless after the logout')
}

try {
  for (const route of routes) {
    console.log(route)
    await loginAndOut(route)
  }
} finally {
  await browser.close()
}

// Automatic HTTPS, from the Certificates page to a request over TLS. The CA is Pebble, which validates each name.
import assert from 'node:assert/strict'
import { get } from 'node:https'
import { after, before, describe, test } from 'node:test'
import { accessible, admin, close, eventually, settled, shot, tab } from './lib/browser.mjs'
import { save } from './lib/form.mjs'
import { certificate } from './lib/pem.mjs'

const { base, api, token, tls, directory, root, eab, zone } = JSON.parse(process.env.HTTPS_PLANE ?? '{}')
const call = (method, path, body) => admin(method, path, body, api, token)
const stored = async () => (await call('GET', '/plugins?name=acme')).data[0]
const addRecord = (name) => fetch(`${zone}/${name}`)

/** The status of a request to the proxy from a client that trusts only the CA. */
const statusOf = (name, ca = root) => new Promise((resolve, reject) => {
  const options = { servername: name, headers: { host: name }, ca, agent: false }
  get(`https://${tls}/`, options, (response) => resolve(response.resume().statusCode)).on('error', reject)
})

const row = (page, name) => page.getByTestId(`name-${name}`)
const reaches = (page, name, state) => eventually(async () => assert.equal((await row(page, name).getByTestId('name-state').innerText()).trim(), state), 30_000)

async function add(page, names) {
  await page.getByTestId('acme-add').click()
  await page.getByTestId('acme-names').fill(names)
  await page.getByRole('button', { name: 'Get certificates' }).click()
}

describe('automatic HTTPS', { skip: !base && 'HTTPS_PLANE is not set: the Go test TestManager sets it' }, () => {
  let t
  let page
  before(async () => {
    await call('PUT', '/services/site', { url: zone })
    t = await tab({ base, api, token })
    page = t.page
  })
  after(close)

  test('the search finds the page by "https"', async () => {
    await t.open('/services')
    await page.keyboard.press('Control+k')
    await page.getByRole('combobox', { name: 'Name, page or request ID' }).fill('https')
    await page.getByRole('option', { name: /Certificates/ }).waitFor()
    await page.keyboard.press('Escape')
  })

  test('the first name is added by keyboard, and only with consent', async () => {
    await addRecord('shop.test')
    await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Certificates', exact: true }).press('Enter')
    await page.getByTestId('acme-add').waitFor()
    assert.deepEqual(await page.locator('main h2.sluice-heading').allInnerTexts(), ['Automatic HTTPS', 'Uploaded certificates'])
    await shot(page, 'https-empty')

    await page.getByTestId('acme-add').press('Enter')
    await page.locator('[data-testid="acme-names"]:focus').waitFor()
    for (const text of ['Shop.test', 'ops@example.com', directory]) {
      await page.keyboard.type(text) // Tab has selected the default directory
      await page.keyboard.press('Tab')
    }
    assert.equal(await page.getByTestId('acme-directory').inputValue(), directory)
    await page.getByTestId('acme-names').press('Enter')
    assert.match(await page.getByTestId('form-error').innerText(), /Accept the CA's terms/)
    assert.equal(await stored(), undefined)
    await shot(page, 'https-form')
    await accessible(page, 'the form')

    await page.getByTestId('acme-terms').press('Space')
    await page.getByTestId('acme-directory').fill(`${directory}/other`)
    assert.equal(await page.getByTestId('acme-terms').isChecked(), false, 'consent has moved to another CA')
    await page.getByTestId('acme-directory').fill(directory)
    await page.getByTestId('acme-terms').press('Space')
    await page.keyboard.press('Tab')
    await page.keyboard.press('Enter')
    await reaches(page, 'shop.test', 'Failed')
    assert.match(await page.getByTestId('issued-failure').innerText(), /^The CA requires external account binding/)

    await call('PATCH', `/plugins/${(await stored()).id}`, { config: { ...eab, cert_type: 'ecc' } })
    await reaches(page, 'shop.test', 'Issued')
    assert.equal(await page.locator('[data-testid="acme-add"]:focus').count(), 1)
    assert.equal(await statusOf('shop.test'), 404)
  })

  test('a name without a route leads to one', async () => {
    await row(page, 'shop.test').getByRole('link', { name: 'Add a route' }).click()
    await page.getByTestId('route-form-service-id').click()
    await page.getByRole('option', { name: 'site' }).click()
    assert.deepEqual((await save(page, 201)).hosts, ['shop.test'])
    await reaches(page, 'shop.test', 'Issued')
    await eventually(async () => assert.equal(await statusOf('shop.test'), 200))
    await eventually(async () => assert.equal(await page.getByTestId('no-route').count(), 0))
  })

  test('bad names are refused', async () => {
    const cases = [['', /Enter a name/], ['https://a.test/', /"https:\/\/a.test\/" is not a domain name/], ['SHOP.test', /already covers shop.test/]]
    for (const [names, error] of cases) {
      await add(page, names)
      assert.match(await page.getByTestId('form-error').innerText(), error)
      await t.open('/certificates')
    }
    assert.deepEqual((await stored()).config.domains, ['shop.test'])
  })

  test('a name joins the config, and a concurrent edit is kept', async () => {
    const { id } = await stored()
    let raced = false
    await page.route(`${api}/batch`, async (route) => {
      if (!raced && route.request().method() === 'POST') {
        raced = true
        await call('PATCH', `/plugins/${id}`, { config: { domains: ['shop.test', '*.raced.test'] } })
      }
      await route.continue()
    })
    await add(page, 'late.test, typo.test')
    await row(page, 'late.test').waitFor()
    await page.unroute(`${api}/batch`)

    const { config } = await stored()
    assert.deepEqual(config.domains, ['shop.test', '*.raced.test', 'late.test', 'typo.test'])
    assert.deepEqual([config.account_email, config.api_uri, config.eab_hmac_key], ['ops@example.com', directory, eab.eab_hmac_key])
    await reaches(page, '*.raced.test', 'On first use')
  })

  test('a failure says what to fix, in both themes and on a phone', async () => {
    await reaches(page, 'late.test', 'Failed')
    await reaches(page, 'typo.test', 'Failed')
    assert.match(await row(page, 'late.test').getByTestId('issued-failure').innerText(), /^The CA finds no address for this name\. Add a DNS record/)
    await shot(page, 'https-failed')
    await accessible(page, 'a failure')

    const phone = await tab({ base, api, token, theme: 'dark', width: 360, height: 1100 })
    await phone.open('/certificates')
    await row(phone.page, 'late.test').getByText('Full error').click()
    await shot(phone.page, 'https-phone')
    await phone.page.getByTestId('acme-add').click()
    await shot(phone.page, 'https-phone-form')
    await accessible(phone.page, 'a failure on a phone')
    assert.deepEqual(await phone.page.locator('main, .sluice-table').evaluateAll((all) => all.filter((part) => part.scrollWidth > part.clientWidth).length), 0)
    await phone.check()
    await phone.close()
  })

  test("the overview's problem leads to Retry", async () => {
    await t.open('/')
    const problem = page.locator('.problems li').filter({ hasText: 'Certificate order fails' }).first()
    assert.match(await problem.innerText(), /choose Retry in Certificates/)
    await problem.getByRole('link', { name: 'Certificates' }).click()
    await row(page, 'late.test').getByRole('button', { name: 'Retry' }).waitFor()
  })

  for (const role of ['read-only', 'observer']) {
    test(`the role ${role} sees failures, and is offered no action`, async () => {
      const reader = await tab({ base, api, token: (await call('POST', '/admin-tokens', { name: role, role })).token })
      await reader.open('/certificates')
      await reaches(reader.page, 'late.test', 'Failed')
      await reaches(reader.page, 'shop.test', 'Unknown')
      assert.match(await reader.page.getByTestId('acme-obstacle').innerText(), /Your role may not add names/)
      assert.equal(await reader.page.getByTestId('automatic-https').getByRole('button', { name: /Add|Retry|Order|Remove/ }).count(), 0)
      await reader.check()
      await reader.close()
    })
  }

  test('Retry orders again, even right after a failed one', async () => {
    const retry = row(page, 'late.test').getByRole('button', { name: 'Retry' })
    await retry.press('Enter')
    await page.getByText('No certificate for late.test: The CA finds no address').waitFor()
    await assert.rejects(statusOf('late.test'), /self-signed|issuer/)

    await call('POST', '/services/site/routes', { hosts: ['late.test'], paths: ['/v1'] })
    await addRecord('late.test')
    await retry.press('Enter')
    await reaches(page, 'late.test', 'Issued')
    assert.equal(await statusOf('late.test'), 404)
    assert.equal(await page.locator('[data-testid="name-late.test"]:focus').count(), 1)

    await t.open('/certificates')
    assert.equal(await page.getByTestId('no-route').count(), 0, 'a route for another path counts')
  })

  test('a mistyped name is removed', async () => {
    await row(page, 'typo.test').getByRole('button', { name: 'Remove' }).click()
    await row(page, 'typo.test').waitFor({ state: 'detached' })
    assert.deepEqual((await stored()).config.domains, ['shop.test', '*.raced.test', 'late.test'])
  })

  test('an existing config without consent asks for it, and an uploaded certificate takes precedence', async () => {
    await call('PATCH', `/plugins/${(await stored()).id}`, { config: { tos_accepted: false } })
    await call('POST', '/certificates', { ...certificate('own.test'), snis: ['own.test'] })
    await t.open('/certificates')
    await add(page, 'own.test')
    assert.match(await page.getByTestId('form-error').innerText(), /Accept the CA's terms/)
    await page.getByTestId('acme-terms').check()
    await page.getByRole('button', { name: 'Get certificates' }).click()
    await reaches(page, 'own.test', 'Uses an uploaded certificate')
    await t.check({ expect: [412, 500] })
  })

  const snis = () => page.locator('input[data-testid^="sni-field-input-"]').evaluateAll((inputs) => inputs.map(({ value }) => value))
  const proposes = (names) => eventually(async () => assert.deepEqual(await snis(), names))

  async function paste({ cert, key }) {
    await page.getByTestId('certificate-form-cert').fill(cert)
    await page.getByTestId('certificate-form-key').fill(key)
  }

  test('a pasted certificate is served for its free DNS names', async () => {
    const pem = certificate('pasted', { names: 'DNS:Pasted.test,DNS:own.test,DNS:*.pasted.test,IP:127.0.0.1' })
    await t.open('/certificates/create')
    await paste(certificate('wrong', { names: 'DNS:wrong.test' }))
    await proposes(['wrong.test'])
    await paste(pem)
    await proposes(['pasted.test', '*.pasted.test'])
    await shot(page, 'https-proposed')
    await save(page, 201)
    await page.getByText(/was created\.$/).waitFor()
    await eventually(async () => assert.equal(await statusOf('pasted.test', pem.cert), 404))

    await t.open('/certificates')
    const listed = await page.locator('tbody tr').filter({ hasText: 'CN=pasted' }).innerText()
    assert.match(listed, /\*\.pasted\.test/)
    assert.doesNotMatch(listed, /own\.test/)
  })

  test('typed SNIs are kept, and saving without any says that no name is served', async () => {
    await t.open('/certificates/create')
    await page.getByTestId('sni-field-input-1').fill('typed.test')
    const asked = page.waitForResponse(/\/snis\b/)
    await paste(certificate('client', { names: 'DNS:client.test' }))
    await asked
    await settled(page)
    assert.deepEqual(await snis(), ['typed.test'])

    await page.getByRole('button', { name: /^Remove SNIs/i }).click()
    const { id } = await save(page, 201)
    await page.getByText('no name is served with it').waitFor()

    await t.open(`/certificates/${id}/edit`)
    assert.deepEqual(await snis(), [''])
  })

  test('a plugin from Kubernetes or a file, or a disabled one, takes no names', async () => {
    const plugin = await stored()
    const says = async (text) => {
      await t.open('/certificates')
      assert.match(await page.getByTestId('acme-obstacle').innerText(), text)
      assert.equal(await page.getByTestId('acme-add').count(), 0)
      await page.unrouteAll({ behavior: 'ignoreErrors' })
    }
    const replace = (url, json) => page.route(url, async (route) => route.fulfill({ response: await route.fetch(), json }))

    // Only the controller can set these tags.
    await replace(`${api}/default/plugins?*`, { data: [{ ...plugin, tags: ['managed-by-sluice-controller', 'k8s-kind:KongClusterPlugin', 'k8s-name:acme'] }] })
    await says(/edit KongClusterPlugin acme/)

    const info = await call('GET', '/')
    await replace(`${api}/`, { ...info, configuration: { ...info.configuration, database: 'off' } })
    await says(/configured from a file/)

    await call('PATCH', `/plugins/${plugin.id}`, { enabled: false })
    await says(/is disabled/)
    await reaches(page, 'shop.test', 'Not in use')
  })

  test("a workspace's admin is told whom to ask", async () => {
    await call('PUT', '/workspaces/team', {})
    const tenant = await tab({ base, api, token: (await call('POST', '/admin-tokens', { name: 'tenant', role: 'admin', workspace: 'team' })).token })
    await tenant.open('/team/certificates')
    await tenant.page.getByText('Ask an operator').waitFor()
    await tenant.check()
  })
})

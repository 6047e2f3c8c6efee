// Adds a log-only firewall, reads why it would refuse a request, enforces it, and excludes that match, with real traffic.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { accessible, admin, close, eventually, shot, tab } from './lib/browser.mjs'
import { fillField, openGroups, save, saveUnchanged } from './lib/form.mjs'

const workspace = `firewall-${Date.now().toString(36)}`
const proxyURL = process.env.PROXY_URL?.replace(/\/$/, '')
const call = (method, path, body) => admin(method, `/${workspace}/${path}`, body)

/** Sends a request until it gets the status. */
const send = (status) => eventually(async () => assert.equal((await fetch(`${proxyURL}/${workspace}?note=s3cr3t`)).status, status))

describe('firewall', { skip: !proxyURL && 'needs a data plane' }, () => {
  let t, route
  before(async () => {
    await admin('PUT', `/workspaces/${workspace}`, {})
    route = await call('POST', 'routes', { paths: [`/${workspace}`] })
    await call('POST', 'plugins', { name: 'request-termination', config: { status_code: 200 } })
    t = await tab({ workspace, theme: 'dark' })
  })
  after(async () => {
    await close()
    await admin('DELETE', `/workspaces/${workspace}?cascade=true`)
  })

  test('a match leads to its exclusion', async () => {
    const { page } = t
    await t.open('/plugins/select')
    await page.getByTestId('plugins-filter').fill('WAF ModSecurity')
    await page.getByTestId('firewall-card').click()
    await openGroups(page)
    await page.getByLabel('Log only').check()

    const rules = page.locator('textarea[data-testid="ff-config.rules"]')
    const rule = 'SecRule ARGS "@contains s3cr3t" "id:1000,phase:1,deny,msg:\'<b>Forbidden</b> word\'"'
    await rules.fill(`${rule}\nSecNonsense On`)
    await save(page, 400)
    await page.getByTestId('field-error-config.rules').getByText('line 2').waitFor()
    assert.equal(await rules.getAttribute('aria-invalid'), 'true')
    await shot(page, 'firewall-form-error')
    await rules.fill(rule)
    const plugin = await save(page, 201)
    await page.waitForURL((url) => !url.pathname.endsWith('/create'))

    // Until the node has the plugin, the request succeeds without a record.
    const id = await eventually(async () => {
      await send(200)
      return (await call('GET', 'debug/requests?outcome=would_refuse')).data[0].id
    })
    await t.go(`/requests/${id}`)
    const matches = page.getByTestId('rule-matches')
    assert.match(await matches.innerText(), /1000\s+<b>Forbidden<\/b> word\s+argument note/)
    assert.doesNotMatch(await page.getByTestId('request-detail').innerText(), /s3cr3t/)
    await matches.getByRole('button', { name: 'Copy' }).click()
    await matches.getByText('Copied!').waitFor()
    const exclusion = JSON.parse(await page.evaluate(() => navigator.clipboard.readText()))
    assert.deepEqual(exclusion, { rule: 1000, argument: 'note' })
    await shot(page, 'firewall-matches')
    await accessible(page, 'matched rules')
    await page.setViewportSize({ width: 360, height: 740 })
    await eventually(async () => assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360))
    await page.setViewportSize({ width: 1280, height: 900 })

    const edit = async (change) => {
      await t.go(`/plugins/firewall/${plugin.id}/edit`)
      await change()
      const { config } = await save(page, 200)
      await page.waitForURL((url) => !url.pathname.endsWith('/edit'))
      return config.exclusions
    }
    await edit(() => page.getByLabel('Log only').uncheck())
    await send(403)

    await t.go(`/routes/${route.id}/trace`)
    await page.getByTestId('trace-start').click()
    await page.getByText('0 of 5 requests').waitFor()
    await send(403)
    await matches.getByText(JSON.stringify(exclusion)).waitFor()

    const saved = await edit(async () => {
      await fillField(page, 'config.exclusions', [{ tag: 'attack-xsss' }, exclusion])
      await save(page, 400)
      await page.getByTestId('field-error-config.exclusions').getByText('entry 1').waitFor()
      await page.getByTestId('ff-config.exclusions.0.tag').fill('attack-xss')
      await shot(page, 'firewall-form')
      await accessible(page, 'exclusions')
    })
    const unset = { rule: null, tag: null, argument: null, header: null, cookie: null }
    assert.deepEqual(saved, [{ ...unset, tag: 'attack-xss' }, { ...unset, ...exclusion }])
    await send(200)

    await t.go(`/plugins/firewall/${plugin.id}/edit`)
    await saveUnchanged(page)
    assert.deepEqual(await edit(() => page.getByRole('button', { name: 'Remove Exclusions 2' }).click()), saved.slice(0, 1))
    await send(403)
    await t.check({ expect: [400] })
  })
})

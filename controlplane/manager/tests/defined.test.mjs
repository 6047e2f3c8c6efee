// Plugins that the configuration defines: uploaded Lua code, and clones.
import assert from 'node:assert/strict'
import { after, afterEach, before, beforeEach, describe, test } from 'node:test'
import { accessible, close, confirmDelete, eventually, listShows, newRow, rowAction, settled, shot, tab } from './lib/browser.mjs'
import { save, saveUnchanged } from './lib/form.mjs'
import { startGateway } from './lib/gateway.mjs'

const schemaOf = (name, more = '') => `return {name = "${name}", fields = {
  {config = {type = "record", fields = {
    {times = {type = "integer", default = 1, between = {1, 9}}},
    ${more}
  }}},
}}`
const handler = `local Stamp = {PRIORITY = 800, VERSION = "1"}
${'-- a remark\n'.repeat(10)}function Stamp:access(conf)
  kong.response.set_header("X-Stamp", "<b>old</b>")
end
return Stamp
`

describe('defined plugins', { skip: !process.env.E2E_BIN && 'E2E_BIN is not set: the Go test TestManager sets it' }, () => {
  let gateway, t, page
  const call = (...request) => gateway.call(...request)
  const upload = (name) => call('POST', 'custom-plugins', { name, schema: schemaOf(name), handler })
  const shows = (locator, pattern) => eventually(async () => assert.match(await locator.innerText(), pattern))

  before(async () => {
    gateway = await startGateway()
    await call('PUT', 'routes/api', { paths: ['/api'], protocols: ['http'] })
  })
  after(async () => {
    await close()
    await gateway.stop()
  })
  beforeEach(async () => {
    t = await tab(gateway)
    page = t.page
    await t.open('/services')
  })
  afterEach(() => t.close())

  test('a plugin that is uploaded or edited while the UI is open has a form', async () => {
    await t.go('/plugins/select')
    await upload('stamp')
    await page.getByTestId('stamp-card').click()
    await page.getByTestId('ff-config.times').fill('10')
    await save(page, 400)
    await page.getByText('value should be between 1 and 9').first().waitFor()
    await page.getByTestId('ff-config.times').fill('2')
    await save(page, 201)

    await call('PATCH', 'custom-plugins/stamp', { schema: schemaOf('stamp', '{text = {type = "string"}},') })
    await page.getByTestId('header-edit-button').click()
    await page.getByTestId('ff-config.text').fill('new')
    assert.deepEqual((await save(page, 200)).config, { times: 2, text: 'new' })

    await t.go('/routes/api/plugins')
    await page.getByTestId('plugin-chain').getByRole('link', { name: 'stamp' }).waitFor()
    await t.go('/explain?path=/api')
    await page.getByTestId('explain-plugin-stamp').waitFor()
    await t.check({ expect: [400] })
  })

  test('a clone counts as its original', async () => {
    await call('POST', 'cloned-plugins', { name: 'partners', ref: 'key-auth' })
    await call('PUT', 'consumers/ann', {})
    await t.go('/plugins/select')
    await page.getByTestId('plugins-filter').fill('api keys')
    const card = page.locator('section', { has: page.getByRole('heading', { name: 'Authentication' }) }).getByTestId('partners-card')
    await shows(card, /Clone of key-auth/)
    await card.click()
    await shows(page.locator('.page-header'), /Clone of key-auth\. \w/)
    await page.getByTestId('ff-config.key_names.0').fill('partner-key')
    await save(page, 201)
    await shows(page.locator('.page-header'), /^Plugin: partners.*Clone of key-auth/s)

    await t.go('/plugins?search=key+authentication')
    await listShows(page, ['partners'])
    await shows(page.locator('tbody'), /Clone of key-auth/)
    await t.go('/routes?authentication=partners')
    await listShows(page, ['api'])
    await page.locator('option[value="partners"]').waitFor({ state: 'attached' })
    await t.go('/routes/api')
    await shows(page.getByTestId('example-command'), /partner-key: YOUR_KEY/)
    await t.go('/consumers/ann/credentials')
    await page.getByText('once you add the jwt plugin').waitFor()
    assert.equal(await page.getByText('once you add the key-auth plugin').count(), 0)
    await t.check()
  })

  test('an operator uploads and edits code, and History shows the changed lines', async () => {
    await page.getByRole('button', { name: 'More', exact: true }).click()
    await page.getByRole('link', { name: 'Custom Plugins' }).click()
    await newRow(page, 'custom plugin')
    const input = (field) => page.getByTestId(`custom-plugin-form-${field}`)
    await input('name').fill('typed')
    await input('schema').fill(schemaOf('typed'))
    await input('handler').fill('local a = 1\nlocal = 2')
    await save(page, 400)
    await page.locator('textarea[aria-invalid="true"][data-testid$="handler"]').waitFor()
    await shot(page, 'defined-form')
    await accessible(page, 'the form of a custom plugin')
    await input('handler').fill(handler)
    assert.equal((await save(page, 201)).handler, handler)

    await page.getByTestId('header-edit-button').click()
    await saveUnchanged(page)
    await page.getByTestId('header-edit-button').click()
    await input('handler').fill(handler.replace('old', 'new').replace('return', 'Stamp.SLUICE_ROLE = "optional"\nreturn'))
    await save(page, 200)
    await shows(page.getByTestId('entity-summary'), /Role\s+optional/)
    await shot(page, 'defined-detail')

    await t.go('/history')
    await page.locator('tr', { hasText: 'changed custom plugin typed (handler, role)' }).getByRole('button', { name: 'Show' }).click()
    const lines = page.getByTestId('line-changes')
    await lines.waitFor()
    assert.deepEqual(await lines.locator('del').allTextContents(), ['  kong.response.set_header("X-Stamp", "<b>old</b>")'])
    assert.deepEqual(await lines.locator('ins').allTextContents(), ['  kong.response.set_header("X-Stamp", "<b>new</b>")', 'Stamp.SLUICE_ROLE = "optional"'])
    assert.doesNotMatch(await lines.innerText(), /PRIORITY/)
    await shot(page, 'defined-history')
    await accessible(page, 'a change of code')
    await t.check({ expect: [400] })
  })

  test('an operator creates a clone, deletes it and undoes that', async () => {
    const create = async (status) => {
      await t.go('/cloned-plugins/create')
      await page.getByTestId('cloned-plugin-form-name').fill('second-list')
      await page.getByTestId('cloned-plugin-form-ref').fill('ip-restriction')
      await save(page, status)
      await settled(page)
    }
    await create(201)
    await shows(page.getByTestId('entity-summary'), /Clone of\s+ip-restriction/)
    await create(409)
    await page.getByRole('link', { name: 'Open cloned plugin "second-list"' }).waitFor()

    await t.go('/cloned-plugins?search=second')
    await listShows(page, ['second-list'])
    await shot(page, 'defined-clones')
    await rowAction(page, 'second-list', 'delete')
    await confirmDelete(page)
    await page.getByRole('button', { name: 'Undo' }).last().click()
    await page.getByText('Cloned plugin "second-list" was restored.').first().waitFor()
    await t.check({ expect: [409] })
  })

  test('a tenant configures both kinds, and is offered no definitions', async () => {
    await upload('shared')
    await call('POST', 'cloned-plugins', { name: 'team-limit', ref: 'rate-limiting' })
    await call('PUT', 'workspaces/team', {})
    const { token } = await call('POST', 'admin-tokens', { name: 'team', role: 'admin', workspace: 'team' })
    const tenant = await tab({ ...gateway, token })
    await tenant.open('/team/plugins/select')
    await shows(tenant.page.getByTestId('team-limit-card'), /Clone of rate-limiting/)
    assert.equal(await tenant.page.getByRole('link', { name: /^(Custom|Cloned) Plugins/, includeHidden: true }).count(), 0)
    await tenant.page.getByTestId('shared-card').click()
    await save(tenant.page, 201)
    await tenant.check()
  })
})

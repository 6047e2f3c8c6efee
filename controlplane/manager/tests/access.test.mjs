// Workspace URLs, the access control pages, and the UI as restricted tokens see it.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { accessible, admin, close, rowAction, settled, shot, submitDialog, tab } from './lib/browser.mjs'

const { LOCKED_URL: base, LOCKED_ADMIN_URL: api, LOCKED_TOKEN: root } = process.env
const call = (method, path, body, token = root) => admin(method, path, body, api, token)
const run = Date.now().toString(36)

describe('access', { skip: !base && 'LOCKED_URL is not set: the Go test TestManager sets it' }, () => {
  before(async () => {
    for (const name of ['default', 'team', 'health']) {
      if (name !== 'default') await call('PUT', `/workspaces/${name}`, {})
      await call('PUT', `/${name}/services/in-${name}`, { url: 'http://127.0.0.1:9' })
    }
  })
  after(close)

  test('the URL selects the workspace', async () => {
    const t = await tab({ base, api, token: root, workspace: 'deleted' })
    for (const [path, name] of [['/default/services', 'default'], ['/services', 'default'], ['/health/services', 'health'], ['/team/services', 'team']]) {
      await t.open(path)
      await t.page.locator(`tr[data-testid="in-${name}"]`).waitFor()
      assert.equal(await t.page.getByTestId('workspace-switch').inputValue(), name)
    }
    await t.page.getByRole('link', { name: 'Routes', exact: true }).click()
    await t.page.waitForURL(`${base}/team/routes`)
    await t.open('/team')
    await t.page.getByTestId('overview-service').waitFor()
    for (const [path, text] of [['/health', 'Target health'], ['/nope/routes', '"nope" does not exist'], ['/a%2Fb/routes', 'Page not found']]) {
      await t.open(path)
      await t.page.getByText(text).waitFor()
    }
    await t.check({ expect: [404] })
    await t.close()
  })

  test('workspaces, roles, rules and users are managed', async () => {
    const t = await tab({ base, api, token: root })
    const { page } = t
    const [name, token] = [`ws-${run}`, `token-${run}`]
    const click = (label, role = 'button') => page.getByRole(role, { name: label, exact: true }).click()
    const submit = (label, values) => click(label).then(() => submitDialog(page, values))
    const change = (row, action, values) => rowAction(page, row, action).then(() => submitDialog(page, values))
    const status = (path) => call('GET', `/${name}${path}`, undefined, token).then(() => 200, (error) => error.status)

    await t.open('/workspaces')
    await click('New workspace')
    await page.getByTestId('record-form-name').fill('a b')
    await click('Save')
    await page.getByTestId('field-error-name').waitFor()
    await submitDialog(page, { name })
    await change(name, 'edit', { comment: '<b>text</b>' })
    await page.getByTestId(name).getByText('<b>text</b>').waitFor()
    await click(name, 'link')
    await page.waitForURL(`**/${name}/overview`)
    await click('Roles', 'link')
    await submit('New role', { name: 'dev' })
    await click('dev', 'link')
    const addRule = async (endpoint) => {
      await click('New rule')
      await page.getByLabel('read', { exact: true }).check()
      await submitDialog(page, { endpoint })
    }
    await addRule('*')
    await addRule('/*')
    await change('/*', 'delete')
    await addRule('/consumers')
    await rowAction(page, '/consumers', 'edit')
    await page.getByLabel('Deny').check()
    await page.getByLabel('create', { exact: true }).check()
    await shot(page, 'access-rule')
    await accessible(page, 'rule dialog')
    await submitDialog(page)
    await page.getByTestId('/consumers').getByText('read, create').waitFor()

    await click('Users', 'link')
    await click('New user')
    assert.ok(await page.getByTestId('record-form-enabled').isChecked())
    await submitDialog(page, { name: 'ci', 'user-token': token })
    await change('ci', 'edit', { comment: 'keeps its token' })
    await click('ci', 'link')
    await click('Assign dev')
    await page.getByLabel('Remove dev').waitFor()
    await shot(page, 'access-user')
    assert.deepEqual([await status('/services'), await status('/consumers')], [200, 403])
    await click('Remove dev')
    await page.getByLabel('Assign dev').waitFor()
    assert.equal(await status('/services'), 403)
    await click('Users', 'link')
    await change('ci', 'delete')
    assert.equal(await status('/services'), 401)

    await t.open('/default/workspaces')
    await change(name, 'delete')
    await assert.rejects(call('GET', `/workspaces/${name}`), { status: 404 })
    await t.check({ expect: [400] })
    await t.close()
  })

  for (const [role, workspace] of [['admin', 'team'], ['observer', 'default'], ['observer', undefined]]) {
    test(`no page offered to an ${role} of ${workspace ?? 'all workspaces'} is refused`, async () => {
      const { token } = await call('POST', '/admin-tokens', { name: `${role}-${workspace}-${run}`, role, workspace })
      const t = await tab({ base, api })
      await t.open('/services')
      await t.page.getByTestId('login-token').fill(token)
      await t.page.getByTestId('login-submit').click()
      await t.page.locator(`tr[data-testid="in-${workspace ?? 'default'}"]`).waitFor()
      await t.page.getByRole('button', { name: 'More', exact: true }).click()
      const links = await t.page.locator('[data-testid^="sidebar-item"] a').all()
      assert.ok(links.length > 12)
      for (const link of links) {
        await link.click()
        await settled(t.page)
        assert.equal(await t.page.getByTestId('export').count(), 0)
      }
      await t.check({ expect: [401] })
      if (workspace) {
        await t.open('/health/services')
        await t.page.getByText('You do not have access to workspace "health"').waitFor()
      }
      await t.close()
    })
  }
})

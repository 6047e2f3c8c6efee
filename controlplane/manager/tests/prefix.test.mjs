// Tests the UI under a path prefix, with a control plane that uses expression routes.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { accessible, admin, close, shot, tab } from './lib/browser.mjs'

const base = process.env.PREFIXED_URL
const api = process.env.PREFIXED_ADMIN_URL
after(close)

test('below a path', { skip: !base && 'PREFIXED_URL is not set: the Go test TestManager sets it' }, async () => {
  await admin('PUT', '/services/far', { url: 'http://127.0.0.1:9' }, api)
  await admin('PUT', '/services/far/routes/word', { expression: 'http.path == "/word"' }, api)
  const t = await tab({ base, api })
  await t.open('/services')
  await t.page.locator('tr[data-testid="far"]').waitFor()
  await t.page.locator('[data-testid^="sidebar-item"]:has-text("Routes")').first().click()
  await t.page.waitForURL(`${base}/routes`)
  await t.page.locator('tr[data-testid="word"]').waitFor()
  // A deep link loads the page and its scripts.
  const { id } = await admin('GET', '/routes/word', undefined, api)
  await t.open(`/routes/${id}/edit`)
  assert.equal(await t.page.getByTestId('route-form-expression').inputValue(), 'http.path == "/word"')
  await shot(t.page, 'prefix-expression')
  await accessible(t.page, 'overview')
  assert.equal(new URL(t.page.url()).pathname, `/ui/routes/${id}/edit`)
  await t.open('/default/routes')
  await t.page.locator('tr[data-testid="word"]').waitFor()
  await t.check()
})

test('every page explains an origin that is not in admin_gui_url', { skip: !process.env.UNLISTED_URL && 'UNLISTED_URL is not set' }, async () => {
  const unlisted = process.env.UNLISTED_URL
  const t = await tab({ base: unlisted, api })
  for (const path of ['/', '/default/services', '/routes/create', '/history']) {
    await t.page.goto(unlisted + path)
    const text = await t.page.getByTestId('origin-error').innerText()
    assert.ok([new URL(unlisted).origin, 'admin_gui_url', base].every((part) => text.includes(part)), text)
  }
  await shot(t.page, 'unlisted-origin')
  await accessible(t.page, 'unlisted origin')
})

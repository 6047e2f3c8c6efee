// The frame of every page: landmarks, the sidebar, and the menu that replaces it on a phone.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { accessible, close, settled, shot, tab } from './lib/browser.mjs'

after(close)

test('the sidebar marks the current page, and unfolds its group', async () => {
  const t = await tab({})
  const { page } = t
  const nav = page.getByRole('navigation', { name: 'Main' })
  const secrets = nav.getByRole('button', { name: 'More', exact: true })
  await t.open('/services/create')
  assert.deepEqual([await page.getByRole('banner').count(), await page.getByRole('main').count()], [1, 1])
  assert.equal((await nav.locator('[aria-current="page"]').innerText()).trim(), 'Gateway Services')
  assert.equal(await nav.getByRole('link', { name: 'Vaults' }).count(), 0)
  await shot(page, 'frame')
  await accessible(page, 'the frame')

  await t.go('/vaults')
  assert.equal(await secrets.getAttribute('aria-expanded'), 'true')
  await nav.getByRole('link', { name: 'Vaults' }).waitFor()
  await secrets.press('Enter')
  await nav.getByRole('link', { name: 'Vaults' }).waitFor({ state: 'hidden' })
  await t.check()
  await t.close()
})

test('the menu of a phone works by keyboard', async () => {
  const t = await tab({ width: 360, height: 740, theme: 'dark' })
  const { page } = t
  const nav = page.getByRole('navigation', { name: 'Main' })
  const toggle = page.getByRole('button', { name: 'Menu', exact: true })
  await t.open('/explain')
  assert.equal(await nav.count(), 0)

  await toggle.press('Enter')
  await shot(page, 'frame-menu')
  await accessible(page, 'the menu')
  for (let i = 0; i < 40; i++) {
    await page.keyboard.press('Tab')
    assert.equal(await page.locator('main :focus').count(), 0, 'the focus is under the menu')
  }
  await nav.getByRole('link', { name: 'Routes' }).press('Escape')
  await nav.waitFor({ state: 'hidden' })
  assert.ok(await toggle.evaluate((button) => button === document.activeElement))

  await toggle.press('Enter')
  await nav.getByRole('link', { name: 'Failed Requests' }).press('Enter')
  await page.waitForURL('**/requests')
  await settled(page)
  assert.equal(await nav.count(), 0)

  for (const path of ['/requests', '/data-planes', '/admin-tokens']) {
    await t.go(path)
    assert.deepEqual(await page.locator('.top-bar, main').evaluateAll((all) => all.map((part) => part.scrollWidth)), [360, 360], path)
  }
  await t.check()
  await t.close()
})

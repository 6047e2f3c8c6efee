// How the pages show data planes that do not serve all of the configuration. The browser gets a fixed list of nodes.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { accessible, close, shot, tab } from './lib/browser.mjs'

const node = (id, fields) => ({
  id, hostname: id, ip: '192.0.2.1', sluice_version: '1', connected: true, state: 'applied', lag: 0, reason: null, apply_time_us: 0,
  position: { lineage: 'l', generation: 1, revision: 9, root: 'r' }, created_at: 1, last_seen: 1, held_back: [], held_back_total: 0, ...fields,
})
const plugin = { kind: 'plugins', id: '7', name: 'gate', field: 'name', message: '<b>missing</b>', outcome: 'blocking', revision: 4 }
const nodes = {
  'up to date': node('current'),
  'stalled': node('frozen', { state: 'stalled', lag: 2, draining: true, reason: 'the node is behind' }),
  'held': node('ahead', { state: 'held', lag: null, reason: 'the store was replaced by an older copy; '.repeat(4) }),
  'syncing': node('restored', { state: 'syncing', lag: null }),
  '3 held back': node('lacking', { held_back: [plugin], held_back_total: 3, reason: 'holds back 3 entities' }),
}

after(close)

for (const [theme, width] of [['light', 1280], ['dark', 380]]) {
  test(`stuck nodes and held-back entities, ${theme} at ${width}`, async () => {
    const t = await tab({ theme, width })
    try {
      await t.page.route(/clustering\/data-planes/, async (route) => route.fulfill({
        response: await route.fetch(),
        json: { data: Object.values(nodes), next: null },
      }))
      await t.open('/data-planes')
      for (const [text, { id }] of Object.entries(nodes)) {
        await t.page.getByTestId(`data-plane-${id}`).getByText(text, { exact: true }).waitFor()
      }
      await t.page.getByTestId('data-plane-frozen').getByText('the node is behind').waitFor()
      await t.page.getByTestId('data-plane-details-lacking').click()
      assert.deepEqual(await t.page.locator('.refusals li').allInnerTexts(), [
        'Requests get 503 since revision 4: plugins gate, name: <b>missing</b>', '2 more entities are held back.',
      ])
      await shot(t.page, `stuck-${theme}`)
      await accessible(t.page, 'stuck nodes')
      assert.ok(await t.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth))
      await t.open('/')
      await t.page.getByText('2 not advancing, 1 holding back entities, 1 behind').waitFor()
      await t.check()
    } finally {
      await t.page.unrouteAll({ behavior: 'ignoreErrors' })
      await t.close()
    }
  })
}

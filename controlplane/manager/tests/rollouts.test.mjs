// The rollout pages, against a cluster of its own with two data planes.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { accessible, admin, close, eventually, shot, submitDialog, tab } from './lib/browser.mjs'

const { ROLLOUT_URL: base, ROLLOUT_ADMIN_URL: api, ROLLOUT_PROXY_URLS: proxies } = process.env
const call = (method, path, body) => admin(method, path, body, api)
const start = (body) => call('POST', '/rollouts', {
  operations: [{ method: 'PATCH', path: '/services/staged', body }],
  stages: [{ percent: 50, bake_seconds: 600 }, { percent: 100, bake_seconds: 600 }],
})

describe('rollouts', { skip: !base && 'ROLLOUT_URL is not set: the Go test TestManager sets it' }, () => {
  let t
  const state = (text) => t.page.getByTestId('rollout-state').getByText(text, { exact: true }).waitFor()
  const button = (name) => t.page.getByTestId('header-actions').getByRole('button', { name })
  const confirm = (name) => button(name).click().then(() => submitDialog(t.page))
  before(async () => {
    await call('PUT', '/services/staged', { url: `${base}/kconfig.js`, retries: 0 })
    await call('PUT', '/services/staged/routes/staged', { paths: ['/staged'] })
    t = await tab({ base, api })
  })
  after(close)

  test('pause, resume and promote', async () => {
    const { id } = await start({ retries: 1 })
    await t.open('/default/rollouts')
    await t.page.getByTestId('list-search').fill('no such rollout')
    await t.page.getByText('No matching rollouts.').waitFor()
    await t.page.getByTestId('list-search').fill(id.slice(2, 7))
    await t.page.getByTestId(`rollout-${id}`).getByRole('link').click()
    await button('Pause').click()
    await state('paused')
    await button('Resume').click()
    await state('running')
    await confirm('Promote')
    await t.page.locator('[aria-current="step"]').getByText('Stage 2').waitFor()
    await confirm('Promote')
    await state('completed')
    assert.equal((await call('GET', '/services/staged')).retries, 1)
    assert.equal(await button('Abort').count(), 0)
    await t.check()
  })

  test('abort', async () => {
    await t.go(`/rollouts/${(await start({ retries: 2 })).id}`)
    await confirm('Abort')
    await state('rolled back')
    assert.equal((await call('GET', '/services/staged')).retries, 1)
    await t.check()
  })

  test('a failed gate appears without a reload', async () => {
    const { id } = await start({ port: 9 })
    await t.go(`/rollouts/${id}`)
    await state('running')
    await eventually(async () => {
      await Promise.all(proxies.split(',').flatMap((url) => Array.from({ length: 10 }, () => fetch(`${url}/staged`).then((r) => r.text()))))
      assert.equal((await call('GET', `/rollouts/${id}`)).state, 'rolled_back')
    })
    await state('rolled back')
    await t.page.getByTestId('rollout-evidence').locator('tbody tr').first().filter({ hasText: /5xx.*failed/s }).waitFor()
    await shot(t.page, 'rollout')
    await accessible(t.page, 'rollout')
    await t.page.getByTestId('theme-switch').click()
    await t.page.setViewportSize({ width: 360, height: 740 })
    await accessible(t.page, 'rollout, dark, on a phone')
    await t.check()
  })
})

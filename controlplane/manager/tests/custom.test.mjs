// The UI knows nothing about the Lua plugin in tests/lua except its schema.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { admin, close, tab } from './lib/browser.mjs'

const { LOCKED_URL: base, LOCKED_ADMIN_URL: api, LOCKED_TOKEN: token } = process.env
after(close)

test('a custom Lua plugin has a form', { skip: !base && 'LOCKED_URL is not set: the Go test TestManager sets it' }, async () => {
  const { page, open, check } = await tab({ base, api, token })
  await open('/default/plugins/select')
  await page.getByTestId('greeter-card').click()
  await page.getByTestId('ff-config.greeting').fill('hello')
  await page.getByTestId('plugin-create-form-submit').click()
  await page.getByTestId('header-edit-button').click()
  await page.getByTestId('ff-config.times').fill('2')
  await page.getByTestId('plugin-edit-form-submit').click()
  await page.getByTestId('header-edit-button').waitFor()
  const { data } = await admin('GET', '/plugins', undefined, api, token)
  assert.deepEqual(data.find((plugin) => plugin.name === 'greeter').config, { greeting: 'hello', times: 2 })
  await check()
})

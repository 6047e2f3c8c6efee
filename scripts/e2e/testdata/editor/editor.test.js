// Run by TestEditorCompletesFiles, which writes the schema, and the manual's first file as gateway.yaml.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, describe, test } from 'node:test'
import { startEditor } from './editor.js'

const first = readFileSync('gateway.yaml', 'utf8')
const file = (text) => `${first.split('\n')[0]}\n${text}\n`
const editor = await startEditor()
const labels = async (text) => (await editor.complete(file(text))).map((item) => item.label)

// The server waits before it checks a file, so the tests run together.
describe('yaml-language-server', { concurrency: true }, () => {
  after(() => editor.stop())

  test("accepts the manual's first file", async () => {
    assert.deepEqual(await editor.problems(first), [])
  })

  for (const [right, wrong, want] of [
    ['key-auth', 'key-atuh', /key-atuh => Value is not accepted.*"key-auth"/],
    ['minute: 10}', 'minuet: 10}', /minuet.* => Property minuet is not allowed/],
    ['minute: 1000}', 'minuet: 1000}', /minuet.* => Property minuet is not allowed/],
    ['minute: 10}', 'minute: ten}', /ten.* => Expected a number/],
    ['{minute: 10}', '[{minute: 10}]', /minute.* => Expected an object/],
    ['- key: alice', '  key: alice', /alice-key => Expected a list/],
    ['paths:', 'pahts:', /pahts.* => Property pahts is not allowed/],
    ['key-auth', 'kafka-log', /kafka-log => Sluice does not have this plugin/],
  ]) {
    test(`flags ${wrong}`, async () => {
      const problems = await editor.problems(first.replace(right, wrong))
      assert.equal(problems.length, 1, problems.join('\n'))
      assert.match(problems[0], want)
    })
  }

  test("completes a plugin's own fields", async () => {
    for (const text of [
      'plugins:\n- name: rate-limiting\n  config:\n    ^',
      'services:\n- routes:\n  - plugins:\n    - name: rate-limiting\n      config:\n        ^',
      'consumer_groups:\n- plugins:\n  - name: rate-limiting\n    config:\n      ^',
    ]) {
      const got = await labels(text)
      assert.ok(got.includes('minute') && got.includes('policy'), `${text}: ${got}`)
      assert.deepEqual(got.filter((label) => ['window_size', 'key_names', 'redis_host'].includes(label)), [], text)
    }
  })

  test('completes names and values', async () => {
    assert.ok((await labels('plugins:\n- name: ^')).includes('key-auth'))
    assert.ok((await labels('plugins:\n- name: rate-limiting\n  config:\n    policy: ^')).includes('redis'))
    assert.ok((await labels('services:\n- name: a\n  r^')).includes('routes'))
  })

  test("completes a Lua plugin's field with its default", async () => {
    const items = await editor.complete(file('plugins:\n- name: gate\n  config:\n    ^'))
    assert.match(items.find((item) => item.label === 'deny').insertText, /denied\.test/)
  })

  test('describes a field', async () => {
    assert.match(await editor.hover(file('plugins:\n- name: rate-limiting\n  config:\n    min^ute: 1')), /per calendar minute/)
  })

  test('accepts templates, vault references, anchors and YAML 1.1', async () => {
    const text = `
_ignore:
- &timeouts {read_timeout: 60_000}
services:
- <<: *timeouts
  host: '\${{ env "DECK_HOST" }}'
  port: \${{ env "DECK_PORT" | toInt }}
  protocol: \${{ env "DECK_PROTOCOL" }}
  tags: \${{ env "DECK_TAGS" }}
  enabled: yes
  path:
plugins:
- name: rate-limiting
  enabled: \${{ env "DECK_ON" | toBool }}
  config:
    redis_host: old
    redis: {password: "{vault://env/redis}"}
- {name: kafka-log, enabled: no, config: {topic: t}}`
    assert.deepEqual(await editor.problems(file(text)), [])
  })
})

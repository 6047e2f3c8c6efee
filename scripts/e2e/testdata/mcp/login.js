// The official MCP client, which knows only the server's URL. It registers, logs in as alice and calls a tool.
import assert from 'node:assert/strict'
import { Client, StreamableHTTPClientTransport, UnauthorizedError } from '@modelcontextprotocol/client'

const [url, revision] = process.argv.slice(2)
const redirectUrl = new URL('/callback', url).href
const saved = {}
const authProvider = {
  redirectUrl,
  clientMetadata: { redirect_uris: [redirectUrl], token_endpoint_auth_method: 'none' },
  clientInformation: () => saved.client,
  saveClientInformation: (client) => (saved.client = client),
  discoveryState: () => saved.discovery,
  saveDiscoveryState: (state) => (saved.discovery = state),
  tokens: () => saved.tokens,
  saveTokens: (tokens) => (saved.tokens = tokens),
  codeVerifier: () => saved.verifier,
  saveCodeVerifier: (verifier) => (saved.verifier = verifier),
  redirectToAuthorization: (login) => (saved.login = login),
}

// logIn submits the provider's login and consent forms, and returns the query of the callback.
async function logIn(page) {
  const cookies = new Map()
  let body
  while (!page.href.startsWith(redirectUrl)) {
    const headers = { cookie: [...cookies.values()].join('; ') }
    const response = await fetch(page, { method: body ? 'POST' : 'GET', body, headers, redirect: 'manual' })
    const html = await response.text()
    assert.ok(response.status < 400, html)
    for (const line of response.headers.getSetCookie()) cookies.set(line.split('=')[0], line.split(';')[0])
    body = response.ok ? new URLSearchParams({ prompt: html.match(/name="prompt" value="(\w+)"/)[1], login: 'alice', password: 'any' }) : undefined
    page = new URL(response.headers.get('location') ?? page, page)
  }
  return page.searchParams
}

const mode = revision < '2026' ? 'legacy' : 'auto'
const newClient = () => new Client({ name: 'e2e', version: '1' }, { versionNegotiation: { mode } })
const newTransport = () => new StreamableHTTPClientTransport(new URL(url), { authProvider })

const first = newTransport()
await assert.rejects(newClient().connect(first), UnauthorizedError)
await first.finishAuth(await logIn(saved.login))

const client = newClient()
await client.connect(newTransport())
assert.equal(client.getNegotiatedProtocolVersion(), revision)
const { tools } = await client.listTools()
assert.deepEqual(tools.map((tool) => tool.name), ['test_simple_text'])
for (let node = 0; node < 2; node++) {
  const { content } = await client.callTool({ name: 'test_simple_text' })
  assert.match(content[0].text, /simple text/)
}
await assert.rejects(client.callTool({ name: 'test_image_content' }), (error) => error.status === 403)
await client.close()

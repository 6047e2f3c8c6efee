// Translates the pages' links for the site, and checks what VitePress does not: anchors, and files outside docs/.
import { existsSync } from 'node:fs'
import { posix } from 'node:path'

export const repository = process.env.DOCS_REPOSITORY || 'https://github.com/sluice-gateway/sluice/blob/main'

// sitePath makes a folder's README its index page.
export const sitePath = (path) => path.replace(/README\.md/, 'index.md')

// slugify returns the anchor that GitHub gives a heading.
export const slugify = (heading) => heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, '').replaceAll(' ', '-')

function siteLink(href, page) {
  if (URL.canParse(href)) return href
  const target = posix.join('docs', posix.dirname(page), href)
  if (target.startsWith('docs/')) return sitePath(href)
  if (!existsSync(new URL(`../../${target}`, import.meta.url))) throw new Error(`${page} links to the missing file ${target}`)
  return `${repository}/${target}`
}

// rewriteLinks is a markdown-it plugin that points links that leave docs/ at the repository.
export function rewriteLinks(md) {
  const render = md.renderer.rules.link_open
  md.renderer.rules.link_open = (tokens, i, options, env, self) => {
    tokens[i].attrSet('href', siteLink(tokens[i].attrGet('href'), env.relativePath))
    return render(tokens, i, options, env, self)
  }
}

// The HTML of each rendered page, by its path in the site.
const pages = new Map()

export function recordPage(html, file, { page, siteData }) {
  pages.set(siteData.base + page.replace(/(\bindex)?\.md$/, (_, index) => (index ? '' : '.html')), html)
}

// checkLinks fails the build if a link names an anchor that its page lacks.
export function checkLinks() {
  const errors = []
  for (const [page, html] of pages) {
    for (const [, href] of html.matchAll(/<a href="([^":]*#[^"]+)"/g)) {
      const { pathname, hash } = new URL(href, `file://${page}`)
      const id = decodeURIComponent(hash.slice(1))
      if (!pages.get(pathname)?.includes(` id="${id}"`)) errors.push(`${page} links to the missing heading ${href}`)
    }
  }
  if (errors.length > 0) throw new Error(errors.join('\n'))
}

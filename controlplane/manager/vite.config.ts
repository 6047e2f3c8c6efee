import { fileURLToPath, URL } from 'node:url'
import vue from '@vitejs/plugin-vue'
import { defineConfig, type Plugin } from 'vite'

const source = (path: string) => fileURLToPath(new URL(`./src/${path}`, import.meta.url))

const substitutes: Record<string, string> = {
  'monaco-editor': 'stubs/editor.ts',
  '@kong-ui-public/monaco-editor': 'stubs/editor.ts',
  '@kong-ui-public/monaco-editor/dist/runtime/style.css': 'stubs/editor.ts',
  shiki: 'stubs/editor.ts',
  '@kong-ui-public/entities-plugins-icon': 'stubs/pluginIcon.ts',
}

// Adapts Kong's packages: replaces the modules above, and the product's name in the texts of lists and cards.
// It also makes their Enabled switches send only that field, because the whole row would undo any change since the list loaded.
const packages: Plugin = {
  name: 'sluice-packages',
  enforce: 'pre',
  resolveId: { filter: { id: /^shiki$|monaco-editor|plugins-icon$/ }, handler: (id) => id in substitutes ? source(substitutes[id]!) : undefined },
  transform: {
    filter: { id: /\/@kong-ui-public\/entities-[\w-]+\/dist\/.*\.js$/ },
    handler: (code) => ({
      code: code
        .replace(/(\.patch\([\w$]+, \{) \.\.\.[\w$]+\.value,( enabled:)/g, '$1$2')
        .replace(/"Kong Functions \((Pre|Post)-Plugins\)"/g, '"$1-Function"')
        .replace(/\b(description|help|message|text|\w*[tT]ooltip): "[^"\n]*"/g, (text) => text.replace(/\bKong( Gateway)?(?![\w-])/g, 'Sluice')),
      map: null,
    }),
  },
}

// URLs are relative ("./assets/..."). The control plane prefixes those in index.html with admin_gui_path, and all
// others resolve against the file that references them.
export default defineConfig({
  base: './',
  resolve: { alias: { '@': source('').replace(/\/$/, '') } },
  plugins: [vue(), packages],
  build: {
    target: 'es2022',
    sourcemap: false,
    license: { fileName: 'licenses.txt' },
    chunkSizeWarningLimit: 4096,
    reportCompressedSize: false,
    modulePreload: { polyfill: false },
  },
  server: {
    // For npm run dev alongside make run.
    proxy: { '/kconfig.js': process.env.SLUICE_MANAGER ?? 'http://127.0.0.1:8002' },
  },
})

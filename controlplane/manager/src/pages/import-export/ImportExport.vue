<script setup lang="ts">
// Exports and imports a workspace's whole configuration as one document.
import { computed, ref } from 'vue'
import { AxiosError } from 'axios'
import { adminAPI, messageOf, workspace } from '@/api/client'
import { caller, useMay } from '@/api/rights'
import { equal, retryIfStale } from '@/api/update'
import PageHeader from '@/components/PageHeader.vue'
import PlainTable from '@/components/PlainTable.vue'
import ChangeList from '@/components/changes/ChangeList.vue'
import { useNotify } from '@/composables/useNotify'
import { download } from '@/download'
import { effectHeader, type Changes } from '@/components/changes/changes'
import { bytes } from '@/format'

interface Preview extends Changes { revision: number }
interface Flattened {
  entity_type: string
  entity_id?: string
  entity_name?: string
  errors: Array<{ field?: string, message: string | string[], type: string }>
}

const { done, failed } = useNotify()

const mayImport = useMay('configuration', 'create')

const exporting = ref(false)
async function save() {
  exporting.value = true
  try {
    const { config } = await adminAPI.get<{ config: string }>('config')
    download(`sluice-${workspace.value}-${new Date().toISOString().slice(0, 10)}.yaml`, new Blob([config], { type: 'application/yaml' }))
  } catch (failure) {
    failed(messageOf(failure))
  } finally {
    exporting.value = false
  }
}

const text = ref('')
const file = ref<File>()
const busy = ref<'' | 'preview' | 'apply'>('')
const sent = ref(0)
const error = ref('')
const entityErrors = ref<Flattened[]>([])
const preview = ref<Preview>()
const size = computed(() => file.value?.size ?? new Blob([text.value]).size)
const ready = computed(() => size.value > 0 && !busy.value)

function choose(event: Event) {
  file.value = (event.target as HTMLInputElement).files?.[0]
  changed()
}
function changed() {
  preview.value = undefined
  error.value = ''
  entityErrors.value = []
}

/** Applies the document if the configuration is at the revision. Without one, it is a dry run. */
function post(revision?: number): Promise<Preview> {
  return adminAPI.post('config', file.value ?? text.value, {
    headers: { 'Content-Type': 'application/yaml', 'If-Match': revision, ...effectHeader },
    params: { flatten_errors: 1, dry_run: revision === undefined ? 1 : undefined },
    onUploadProgress: (progress) => {
      sent.value = progress.total ? progress.loaded / progress.total : 0
    },
  })
}

/** What an import overwrites. New values are left out, because generated ones differ each time. */
const overwritten = (p: Preview) => p.entities.filter((e) => e.operation !== 'create').map((e) => [e.id, e.fields?.map((f) => [f.field, f.before])])

// Every write raises the revision, so a newer one is accepted if the import would still do the same.
async function applyPreviewed(): Promise<Preview> {
  const shown = preview.value!
  const current = await post()
  preview.value = current
  if (current.changes !== shown.changes || !equal(overwritten(current), overwritten(shown))) {
    throw new Error('Not imported: the configuration changed after the preview. Review the changes again.')
  }
  return post(current.revision)
}

async function send(dry: boolean): Promise<Preview | undefined> {
  busy.value = dry ? 'preview' : 'apply'
  sent.value = 0
  error.value = ''
  entityErrors.value = []
  try {
    return await (dry ? post() : retryIfStale(applyPreviewed))
  } catch (failure) {
    error.value = messageOf(failure)
    if (failure instanceof AxiosError) {
      const body = failure.response?.data as { flattened_errors?: Flattened[], fields?: { error?: string } } | undefined
      entityErrors.value = body?.flattened_errors ?? []
      if (body?.fields?.error) {
        error.value = body.fields.error
      }
    }
    return undefined
  } finally {
    busy.value = ''
  }
}

async function loadPreview() {
  preview.value = await send(true)
}
async function apply() {
  const imported = await send(false)
  if (imported) {
    done('The configuration was imported.')
    preview.value = undefined
    text.value = ''
    file.value = undefined
  }
}
const where = (f: Flattened) => f.entity_name ?? f.entity_id ?? ''
const what = (e: Flattened['errors'][number]) => [e.field, Array.isArray(e.message) ? e.message.join(', ') : e.message].filter(Boolean).join(': ')
</script>

<template>
  <PageHeader
    :about="`The declarative configuration of workspace ${workspace}, compatible with decK and Kong.`"
    title="Import and Export"
  />
  <section class="sluice-panel">
    <h2 class="sluice-heading">Export</h2>
    <p v-if="caller?.masked">Your role cannot export the configuration, because the file contains secrets.</p>
    <p v-else>The file contains credentials and other secrets. Importing it restores the same configuration.</p>
    <KButton
      v-if="!caller?.masked"
      data-testid="export"
      :disabled="exporting"
      @click="save"
    >
      {{ exporting ? 'Exporting…' : 'Download YAML' }}
    </KButton>
  </section>
  <section
    v-if="mayImport"
    class="sluice-panel"
  >
    <h2 class="sluice-heading">Import</h2>
    <p>
      An import replaces the workspace's configuration atomically. Entities that are not in the file are deleted.
      A file with <code>_info.select_tags</code> replaces only the entities that have those tags.
    </p>
    <label class="field">YAML or JSON file
      <input
        accept=".yaml,.yml,.json"
        data-testid="import-file"
        type="file"
        @change="choose"
      >
    </label>
    <label
      v-if="!file"
      class="field"
    >Or paste the configuration
      <textarea
        v-model="text"
        class="sluice-field"
        data-testid="import-text"
        placeholder="_format_version: &quot;3.0&quot;"
        rows="10"
        spellcheck="false"
        @input="changed"
      />
    </label>
    <div class="actions">
      <KButton
        data-testid="import-preview"
        :disabled="!ready"
        @click="loadPreview"
      >
        {{ busy === 'preview' ? 'Comparing…' : 'Preview changes' }}
      </KButton>
      <span
        v-if="size"
        class="size"
      >{{ bytes(size) }}</span>
      <progress
        v-if="busy"
        aria-label="Upload progress"
        max="1"
        :value="sent < 1 ? sent : undefined"
      />
    </div>
    <KAlert
      v-if="error"
      appearance="danger"
      data-testid="import-error"
      :message="error"
    />
    <PlainTable
      v-if="entityErrors.length"
      caption="Validation errors"
    >
      <template #head>
        <tr>
          <th scope="col">Entity</th>
          <th scope="col">Name</th>
          <th scope="col">Error</th>
        </tr>
      </template>
      <tr
        v-for="(f, i) in entityErrors"
        :key="i"
      >
        <th scope="row">{{ f.entity_type }}</th>
        <td>{{ where(f) }}</td>
        <td>
          <div
            v-for="(e, k) in f.errors"
            :key="k"
          >
            {{ what(e) }}
          </div>
        </td>
      </tr>
    </PlainTable>
    <template v-if="preview">
      <ChangeList
        :effect="preview.effect"
        :entities="preview.entities"
        :impact="preview.impact"
        :total="preview.changes"
      />
      <KButton
        v-if="preview.changes > 0"
        appearance="danger"
        data-testid="import-apply"
        :disabled="!ready"
        @click="apply"
      >
        {{ busy === 'apply' ? 'Applying…' : 'Apply changes' }}
      </KButton>
    </template>
  </section>
</template>

<style scoped>
.sluice-panel {
  display: grid;
  gap: 12px;
  justify-items: start;
  margin-bottom: 16px;
}

.sluice-panel > * {
  max-width: 100%;
}

.sluice-heading {
  margin: 0;
}

p {
  color: var(--kui-color-text-neutral-strong);
  margin: 0;
}

.field {
  display: grid;
  font-size: 13px;
  font-weight: 600;
  gap: 4px;
  width: 100%;
}

textarea {
  font-family: var(--kui-font-family-code, monospace);
  width: 100%;
}

.actions {
  align-items: center;
  display: flex;
  flex-wrap: wrap;
  gap: 12px;
}

.size {
  color: var(--kui-color-text-neutral-strong);
}
</style>

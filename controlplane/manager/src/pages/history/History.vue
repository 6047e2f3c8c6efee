<script setup lang="ts">
// Revisions of the configuration: who changed what, who serves it, and the way back.
import { AxiosError } from 'axios'
import { computed, onMounted, ref } from 'vue'
import { adminAPI, defaultWorkspace, messageOf, useWorkspace } from '@/api/client'
import { useMay } from '@/api/rights'
import ChangeList from '@/components/changes/ChangeList.vue'
import type { Changes, EntityChange } from '@/components/changes/changes'
import PageHeader from '@/components/PageHeader.vue'
import PlainTable from '@/components/PlainTable.vue'
import { useNotify } from '@/composables/useNotify'
import { count, milliseconds, moment, relative } from '@/format'

interface Revision {
  revision: number
  committed_at: number | null
  actor: string | null
  summary: string | null
  changes: number | null
  created: number | null
  updated: number | null
  deleted: number | null
  omitted: boolean
  restorable: boolean
  first: EntityChange[] | null
}
interface Delivery {
  nodes: { applied: number, refused: number, missing: number }
  last_applied_ms: number | null
  refused: Array<{ id: string, hostname: string, errors: Array<{ kind: string, id: string, name?: string, field?: string, message: string }> | null }>
  missing: Array<{ id: string, hostname: string }>
}

const { workspace } = useWorkspace()
const { done, failed } = useNotify()
// The default workspace's history is that of all of them, for those who may see it.
const global = computed(() => workspace.value === defaultWorkspace)
const mayRestore = useMay(global.value ? 'configuration' : 'entities', 'create')

const pageSize = 25
const rows = ref<Revision[]>()
const next = ref<string>()
const error = ref('')
const busy = ref(false)

async function load(more = false) {
  busy.value = true
  try {
    const page = await adminAPI.get<{ data: Revision[], offset?: string | null }>('history', {
      global: global.value, params: { size: pageSize, offset: more ? next.value : undefined },
    })
    rows.value = more ? [...rows.value ?? [], ...page.data] : page.data
    next.value = page.offset ?? undefined
    error.value = ''
  } catch (failure) {
    error.value = messageOf(failure)
  } finally {
    busy.value = false
  }
}
onMounted(() => load())

const open = ref<number>()
const detail = ref<{ entities: EntityChange[] }>()
const delivery = ref<Delivery>()
const detailError = ref('')
async function show(r: Revision) {
  if (open.value === r.revision) {
    open.value = undefined
    return
  }
  open.value = r.revision
  detail.value = undefined
  delivery.value = undefined
  detailError.value = ''
  const [what, who] = await Promise.allSettled([
    adminAPI.get<{ entities: EntityChange[] }>(`history/${r.revision}`, { global: global.value }),
    adminAPI.get<Delivery>(`clustering/revisions/${r.revision}`, { global: true }),
  ])
  if (open.value !== r.revision) {
    return
  }
  if (what.status === 'fulfilled') {
    detail.value = what.value
  } else {
    detailError.value = messageOf(what.reason)
  }
  if (who.status === 'fulfilled') {
    delivery.value = who.value
  }
}

const preview = ref<Changes & { revision: number, head: number }>()
const restoring = ref(false)
async function look(revision: number) {
  try {
    preview.value = await adminAPI.get(`history/${revision}/preview`, { global: global.value })
  } catch (failure) {
    failed(messageOf(failure))
  }
}
async function restore() {
  const p = preview.value
  if (!p) {
    return
  }
  restoring.value = true
  try {
    // The head that was looked at: what has changed since then is not undone unseen.
    await adminAPI.post(`history/${p.revision}/restore`, { head: p.head }, { global: global.value })
    done(`The configuration is again what it was at revision ${p.revision}.`)
    preview.value = undefined
    open.value = undefined
    await load()
  } catch (failure) {
    if (failure instanceof AxiosError && failure.response?.status === 409 && messageOf(failure).startsWith('head:')) {
      await Promise.all([look(p.revision), load()])
      failed('Nothing was restored: the configuration has changed meanwhile. Look at the changes again.')
    } else {
      failed(messageOf(failure))
    }
  } finally {
    restoring.value = false
  }
}

const newest = computed(() => rows.value?.[0]?.revision)
const words = { create: 'new', update: 'changed', delete: 'removed' } as const
function about(r: Revision): string {
  if (r.omitted || r.changes === null) {
    return r.summary ?? 'too much to list'
  }
  const first = r.first?.[0]
  const text = first ? `${first.kind} ${first.name ?? first.id} ${words[first.operation ?? 'update']}` : ''
  return r.changes === 1 ? text : [r.summary, text && `${text} and ${count(r.changes - 1)} more`].filter(Boolean).join(': ')
}
</script>

<template>
  <PageHeader
    about="Every change of the configuration, who made it and which data planes serve it. Each can be undone: a restore is a change itself."
    title="History"
  />
  <KAlert
    v-if="error"
    appearance="danger"
    data-testid="history-error"
    :message="error"
  />
  <KSkeleton
    v-if="!rows && !error"
    type="table"
  />
  <PlainTable
    v-if="rows"
    caption="Revisions, the newest first"
    data-testid="history-table"
  >
    <template #head>
      <tr>
        <th
          class="figure"
          scope="col"
        >
          Revision
        </th>
        <th scope="col">When</th>
        <th scope="col">Who</th>
        <th scope="col">What</th>
        <th scope="col"><span class="sluice-hidden">Actions</span></th>
      </tr>
    </template>
    <template
      v-for="r in rows"
      :key="r.revision"
    >
      <tr :data-testid="`revision-${r.revision}`">
        <th
          class="figure"
          scope="row"
        >
          {{ count(r.revision) }}
        </th>
        <td
          class="when"
          :title="r.committed_at ? moment(r.committed_at) : ''"
        >
          {{ relative(r.committed_at) }}
        </td>
        <td>{{ r.actor ?? '–' }}</td>
        <td>{{ about(r) }}</td>
        <td class="actions">
          <KButton
            :aria-controls="`revision-details-${r.revision}`"
            :aria-expanded="open === r.revision"
            appearance="tertiary"
            :data-testid="`revision-show-${r.revision}`"
            size="small"
            @click="show(r)"
          >
            {{ open === r.revision ? 'Hide' : 'Show' }}<span class="sluice-hidden"> revision {{ r.revision }}</span>
          </KButton>
          <KButton
            v-if="mayRestore && r.restorable && r.revision !== newest"
            appearance="secondary"
            :data-testid="`revision-restore-${r.revision}`"
            size="small"
            @click="look(r.revision)"
          >
            Restore<span class="sluice-hidden"> revision {{ r.revision }}</span>
          </KButton>
        </td>
      </tr>
      <tr
        v-if="open === r.revision"
        :id="`revision-details-${r.revision}`"
      >
        <td colspan="5">
          <p
            v-if="delivery"
            class="delivery"
            data-testid="revision-delivery"
          >
            Served by {{ count(delivery.nodes.applied) }} of
            {{ count(delivery.nodes.applied + delivery.nodes.refused + delivery.nodes.missing) }} data planes{{ delivery.last_applied_ms === null ? '' : `, the last after ${milliseconds(delivery.last_applied_ms)}` }}.
            <template v-if="delivery.missing.length">
              Missing: {{ delivery.missing.map((n) => n.hostname).join(', ') }}.
            </template>
          </p>
          <ul
            v-if="delivery?.refused.length"
            class="refused"
          >
            <li
              v-for="n in delivery.refused"
              :key="n.id"
            >
              {{ n.hostname }} refused it: {{ (n.errors ?? []).map((e) => `${e.kind} ${e.name ?? e.id}${e.field ? `, ${e.field}` : ''}: ${e.message}`).join('; ') }}
            </li>
          </ul>
          <KAlert
            v-if="detailError"
            appearance="danger"
            :message="detailError"
          />
          <ChangeList
            v-else-if="detail"
            :entities="detail.entities"
            none="It is not kept what changed."
            :total="detail.entities.length"
          />
          <KSkeleton
            v-else
            type="spinner"
          />
        </td>
      </tr>
    </template>
    <tr v-if="!rows.length">
      <td
        class="none"
        colspan="5"
      >
        Nothing was changed yet.
      </td>
    </tr>
  </PlainTable>
  <KButton
    v-if="next"
    appearance="secondary"
    class="more"
    data-testid="history-more"
    :disabled="busy"
    @click="load(true)"
  >
    Older ones
  </KButton>

  <KModal
    action-button-appearance="danger"
    :action-button-disabled="restoring || !preview?.changes"
    action-button-text="Restore"
    max-width="900px"
    :title="`Restore revision ${preview?.revision ?? ''}?`"
    :visible="!!preview"
    @cancel="preview = undefined"
    @proceed="restore"
  >
    <p>This makes the configuration what it was then, as a new revision:</p>
    <ChangeList
      v-if="preview"
      :entities="preview.entities"
      :total="preview.changes"
    />
  </KModal>
</template>

<style scoped>
td.actions {
  text-align: right;
  white-space: nowrap;
}

td.when {
  white-space: nowrap;
}

.delivery {
  margin: 0 0 8px;
}

.refused {
  color: var(--kui-color-text-danger);
  margin: 0 0 8px;
  padding-left: 20px;
}

.more {
  margin-top: 12px;
}
</style>

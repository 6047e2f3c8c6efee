<script setup lang="ts">
// Configuration history: who changed what, which nodes serve each revision, and rollback.
import { watchDebounced } from '@vueuse/core'
import { computed, ref, watch } from 'vue'
import { useRoute } from 'vue-router'
import { adminAPI, messageOf } from '@/api/client'
import { may, seesAll, useMay } from '@/api/rights'
import ChangeList from '@/components/changes/ChangeList.vue'
import type { EntityChange } from '@/components/changes/changes'
import type { Revision } from '@/components/changes/history'
import { describeRevision } from '@/components/changes/words'
import EntityLink from '@/components/EntityLink.vue'
import SearchBox from '@/components/list/SearchBox.vue'
import PageHeader from '@/components/PageHeader.vue'
import PlainTable from '@/components/PlainTable.vue'
import { queryText } from '@/composables/useBack'
import { count, milliseconds, moment, relative } from '@/format'
import RollbackDialog from './RollbackDialog.vue'

interface Delivery {
  nodes: { applied: number, refused: number, missing: number }
  last_applied_ms: number | null
  refused: Array<{ id: string, hostname: string, errors: Array<{ kind: string, id: string, name?: string, field?: string, message: string }> | null }>
  missing: Array<{ id: string, hostname: string }>
}

const global = seesAll('configuration')
const mayRestore = useMay(global ? 'configuration' : 'entities', 'create')

const pageSize = 25
/** A revision with more changes, such as an import, is opened only on request. */
const mostOpened = 50
const rows = ref<Revision[]>()
const next = ref<string>()
const error = ref('')
const busy = ref(false)
const search = ref('')
const route = useRoute()
/** The ID of the service to whose changes the list is limited, if any. */
const service = computed(() => queryText(route.query.service))
const serviceName = ref<string>()
/** The revision that needs no rollback. A search may not list it. */
const newest = ref<number>()
let generation = 0

async function load(more = false) {
  const current = ++generation
  const text = search.value.trim()
  busy.value = true
  try {
    const page = await adminAPI.get<{ data: Revision[], offset?: string | null }>('history', {
      global, params: { size: pageSize, offset: more ? next.value : undefined, search: text || undefined, service: service.value || undefined },
    })
    if (current !== generation) {
      return
    }
    if (!more && !text && !service.value) {
      newest.value = page.data[0]?.revision
    }
    rows.value = more ? [...rows.value ?? [], ...page.data] : page.data
    next.value = page.offset ?? undefined
    error.value = ''
  } catch (failure) {
    error.value = messageOf(failure)
  } finally {
    busy.value = false
  }
}
watchDebounced(search, () => load(), { debounce: 250 })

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
    adminAPI.get<{ entities: EntityChange[] }>(`history/${r.revision}`, { global }),
    may('operations', 'read') ? adminAPI.get<Delivery>(`clustering/revisions/${r.revision}`, { global: true }) : undefined,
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

watch(service, async (id) => {
  open.value = undefined
  serviceName.value = undefined
  await load()
  if (id) {
    const latest = rows.value?.[0]
    if (latest?.changes && latest.changes <= mostOpened) {
      void show(latest)
    }
    serviceName.value = await adminAPI.get<{ name?: string }>(`services/${encodeURIComponent(id)}`).then(({ name }) => name, () => undefined)
  }
}, { immediate: true })

const rollback = ref<InstanceType<typeof RollbackDialog>>()
async function showRollback() {
  open.value = undefined
  search.value = ''
  await load()
}
</script>

<template>
  <PageHeader
    about="Configuration revisions, their authors and their delivery to data planes. A rollback creates a new revision."
    title="History"
  />
  <KAlert
    v-if="error"
    appearance="danger"
    data-testid="history-error"
    :message="error"
  />
  <p class="sluice-toolbar">
    <SearchBox
      v-model="search"
      placeholder="Search by entity, author or revision"
    />
    <span
      v-if="service"
      data-testid="history-service"
    >
      Changes that affected <EntityLink
        :entity="{ id: service, name: serviceName }"
        kind="service"
      />. <router-link :to="{ name: 'history' }">Show all</router-link>
    </span>
  </p>
  <KSkeleton
    v-if="!rows && !error"
    type="table"
  />
  <PlainTable
    v-if="rows"
    caption="Revisions, newest first"
    class="revisions"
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
        <th scope="col">Time</th>
        <th scope="col">Author</th>
        <th scope="col">Changes</th>
        <th scope="col"><span class="sluice-hidden">Actions</span></th>
      </tr>
    </template>
    <template
      v-for="r in rows"
      :key="r.revision"
    >
      <tr
        class="revision"
        :data-testid="`revision-${r.revision}`"
      >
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
        <td :class="{ anonymous: !r.actor }">{{ r.actor ?? '–' }}</td>
        <td class="words">{{ describeRevision(r) }}</td>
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
            v-if="mayRestore && r.operator_change && !r.omitted"
            appearance="tertiary"
            :data-testid="`revision-undo-${r.revision}`"
            size="small"
            @click="rollback?.open({ revision: r.revision, alone: true, skip_consumers: false })"
          >
            Undo<span class="sluice-hidden"> only revision {{ r.revision }}</span>
          </KButton>
          <KButton
            v-if="mayRestore && r.restorable && r.revision !== newest"
            appearance="secondary"
            :data-testid="`revision-restore-${r.revision}`"
            size="small"
            @click="rollback?.open({ revision: r.revision, alone: false, skip_consumers: false })"
          >
            Roll back<span class="sluice-hidden"> to revision {{ r.revision }}</span>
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
            Applied by {{ count(delivery.nodes.applied) }} of
            {{ count(delivery.nodes.applied + delivery.nodes.refused + delivery.nodes.missing) }}
            data planes{{ delivery.last_applied_ms === null ? '' : ` within ${milliseconds(delivery.last_applied_ms)}` }}.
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
              {{ n.hostname }} rejected it:
              {{ (n.errors ?? []).map((e) => `${e.kind} ${e.name ?? e.id}${e.field ? `, ${e.field}` : ''}: ${e.message}`).join('; ') }}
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
            none="No details are stored for this revision."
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
        {{ search || service ? 'No matching revisions.' : 'No revisions yet.' }}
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
    Load more
  </KButton>

  <RollbackDialog
    ref="rollback"
    :global="global"
    @done="showRollback"
    @outdated="load()"
  />
</template>

<style scoped>
td.actions {
  text-align: right;
  white-space: nowrap;
}

td.when {
  white-space: nowrap;
}

td.words {
  overflow-wrap: anywhere;
}

/* On a phone, a revision's words and buttons each get a line. */
@media (max-width: 760px) {
  .revisions :deep(thead),
  .anonymous {
    display: none;
  }

  .revision {
    display: flex;
    flex-wrap: wrap;
    gap: 0 12px;
    padding: 8px 12px;
  }

  .revisions .revision > * {
    padding: 0;
  }

  td.words,
  td.actions {
    flex-basis: 100%;
  }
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

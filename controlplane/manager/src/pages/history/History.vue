<script setup lang="ts">
// Configuration history: who changed what, which nodes serve each revision, and rollback.
import { watchDebounced } from '@vueuse/core'
import { computed, ref, watch } from 'vue'
import { useRoute, useRouter } from 'vue-router'
import { adminAPI, messageOf, type Page } from '@/api/client'
import { useInfo } from '@/api/info'
import { may, seesAll } from '@/api/rights'
import ChangeList from '@/components/changes/ChangeList.vue'
import type { EntityChange } from '@/components/changes/changes'
import { notByGateway, revisions, type Revision } from '@/components/changes/history'
import { describeRevision } from '@/components/changes/words'
import EntityLink from '@/components/EntityLink.vue'
import SearchBox from '@/components/list/SearchBox.vue'
import PageHeader from '@/components/PageHeader.vue'
import PlainTable from '@/components/PlainTable.vue'
import { queryText } from '@/composables/useBack'
import { count, milliseconds, moment, relative } from '@/format'
import { changesAfter, countAfter, latestChanges } from './later'
import RollbackDialog from './RollbackDialog.vue'

interface Delivery {
  nodes: { applied: number, refused: number, missing: number }
  last_applied_ms: number | null
  refused: Array<{ id: string, hostname: string, errors: Array<{ kind: string, id: string, name?: string, field?: string, message: string }> | null }>
  missing: Array<{ id: string, hostname: string }>
}

const global = seesAll('configuration')
const { info } = useInfo()
const mayRestore = computed(() => may(global ? 'configuration' : 'entities', 'create') && info.value.configuration?.database !== 'off')

const pageSize = 25
/** A revision with more changes, such as an import, is opened only on request. */
const mostOpened = 50
const rows = ref<Revision[]>()
const next = ref<string>()
const error = ref('')
const busy = ref(false)
const search = ref('')
const route = useRoute()
const router = useRouter()
/** The service or route to whose changes the list is limited, if any. */
const subject = computed(() => (['service', 'route'] as const).map((kind) => ({ kind, id: queryText(route.query[kind]) })).find(({ id }) => id))
const subjectName = ref<string>()
/** The revisions behind a mark of a chart, if the list is limited to them. */
const range = computed(() => {
  const from = Number(queryText(route.query.from))
  const to = Number(queryText(route.query.to))
  return from > 0 && Number.isSafeInteger(to) && to >= from ? { from, to } : undefined
})
const isLimited = computed(() => !!subject.value || !!range.value)
const showsAll = ref(false)
const latest = ref<Page<Revision>>({ data: [] })
let generation = 0

/** The plain list is that of the CLI. A limited one explains traffic, which Kubernetes and health marks also change. */
const authorFilter = () => showsAll.value ? {} : isLimited.value ? notByGateway : { operator_change: true }

async function load(more = false) {
  const current = ++generation
  const { from = 0, to } = range.value ?? {}
  const start = to ? String(to + 1) : undefined
  busy.value = true
  try {
    const [page, undoable] = await Promise.all([
      revisions({
        ...authorFilter(),
        ...subject.value && { [subject.value.kind]: subject.value.id },
        size: pageSize,
        offset: more ? next.value : start,
        search: search.value.trim() || undefined,
      }),
      more || !mayRestore.value ? latest.value : latestChanges(),
    ])
    if (current !== generation) {
      return
    }
    latest.value = undoable
    rows.value = [...more ? rows.value ?? [] : [], ...page.data.filter((r) => r.revision >= from)]
    next.value = page.offset && Number(page.offset) > from ? page.offset : undefined
    error.value = ''
  } catch (failure) {
    error.value = messageOf(failure)
  } finally {
    busy.value = false
  }
}
watchDebounced(search, () => load(), { debounce: 250 })
watch(showsAll, () => load())

const authorOf = (r: Revision) => r.actor ?? (r.author === 'operator' ? undefined : r.author)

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

watch(() => JSON.stringify([subject.value, range.value]), async () => {
  open.value = undefined
  subjectName.value = undefined
  await load()
  const first = rows.value?.[0]
  if (isLimited.value && first?.changes && first.changes <= mostOpened) {
    void show(first)
  }
  if (subject.value) {
    const { kind, id } = subject.value
    subjectName.value = await adminAPI.get<{ name?: string }>(`${kind}s/${encodeURIComponent(id)}`).then(({ name }) => name, () => undefined)
  }
}, { immediate: true })

const rollback = ref<InstanceType<typeof RollbackDialog>>()
async function showRollback() {
  open.value = undefined
  search.value = ''
  if (range.value) {
    await router.replace({ query: { ...route.query, from: undefined, to: undefined } })
  } else {
    await load()
  }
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
    <label class="check">
      <input
        v-model="showsAll"
        data-testid="history-all"
        type="checkbox"
      >
      Show automatic writes{{ isLimited ? '' : ', Kubernetes and health marks' }}
    </label>
  </p>
  <p
    v-if="isLimited"
    class="limits"
    data-testid="history-service"
  >
    <template v-if="!range">Changes</template>
    <template v-else-if="range.from === range.to">Revision {{ count(range.to) }}</template>
    <template v-else>Revisions {{ count(range.from) }} to {{ count(range.to) }}</template>
    <template v-if="subject">
      that affected <EntityLink
        :entity="{ id: subject.id, name: subjectName }"
        :kind="subject.kind"
      />
    </template>. <router-link :to="{ name: 'history' }">Show all</router-link>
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
        <th
          colspan="2"
          scope="col"
        >
          <span class="sluice-hidden">Actions</span>
        </th>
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
        <td :class="{ anonymous: !authorOf(r) }">{{ authorOf(r) ?? '–' }}</td>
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
            appearance="secondary"
            :data-testid="`revision-undo-${r.revision}`"
            size="small"
            @click="rollback?.open({ revision: r.revision, alone: true })"
          >
            Undo<span class="sluice-hidden"> only revision {{ r.revision }}</span>
          </KButton>
        </td>
        <td class="rollback">
          <KButton
            v-if="mayRestore && r.restorable && changesAfter(latest, r.revision).length"
            appearance="tertiary"
            :data-testid="`revision-restore-${r.revision}`"
            size="small"
            @click="rollback?.open({ revision: r.revision, alone: false })"
          >
            <span>
              Roll back to here<span class="sluice-hidden">, revision {{ r.revision }},</span>
              <small>undoes {{ countAfter(latest, r.revision) }}</small>
            </span>
          </KButton>
        </td>
      </tr>
      <tr
        v-if="open === r.revision"
        :id="`revision-details-${r.revision}`"
      >
        <td colspan="6">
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
        colspan="6"
      >
        {{ search || isLimited ? 'No matching revisions.' : 'No revisions yet.' }}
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

td.actions,
td.rollback {
  width: 0;
}

.revisions td.rollback {
  padding: 0 8px 0 0;
}

.rollback small {
  color: var(--kui-color-text-neutral-strong);
  display: block;
  font-size: 11px;
  font-weight: 400;
}

.check {
  align-items: center;
  display: inline-flex;
  font-size: 14px;
  gap: 6px;
}

.limits {
  margin: 0 0 12px;
  overflow-wrap: anywhere;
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

  td.words {
    flex-basis: 100%;
  }

  td.actions,
  td.rollback {
    align-self: center;
    width: auto;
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

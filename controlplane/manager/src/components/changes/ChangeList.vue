<script setup lang="ts">
// Lists changes by entity and field. Those that destroy the most come first.
import { computed, ref } from 'vue'
import { subjectOf } from '@/api/names'
import ChangeEffect from '@/components/impact/ChangeEffect.vue'
import ChangeImpact from '@/components/impact/ChangeImpact.vue'
import { count } from '@/format'
import type { Counts, Effect, EntityChange, FieldChange, Impact, Lockout } from './changes'
import LineChanges from './LineChanges.vue'

const props = defineProps<{
  entities: EntityChange[]
  /** The total number of changes. */
  total: number
  /** Needed if entities does not have all changes. */
  counts?: Counts
  /** Adds to entities, if it does not have all changes. */
  loadMore?: () => Promise<void>
  /** The text shown when there are no changes. */
  none?: string
  impact?: Impact
  lockout?: Lockout
  effect?: Effect
}>()

const tones = { create: 'success', update: 'warning', delete: 'danger' } as const
const operationLabels = { create: 'new', update: 'changed', delete: 'removed' } as const
const ranks = { delete: 0, update: 1, create: 2 }
const key = (c: EntityChange) => c.operation ?? 'update'
const warningsOf = (c: EntityChange) => [...c.revoked_in ? [`brings back access that was revoked in revision ${c.revoked_in}`] : [], ...c.warnings ?? []]

const pageSize = 200
const limit = ref(pageSize)
const sorted = computed(() => [...props.entities].sort((a, b) => ranks[key(a)] - ranks[key(b)] || warningsOf(b).length - warningsOf(a).length))
const shown = computed(() => sorted.value.slice(0, limit.value))
const hasHidden = computed(() => limit.value < props.entities.length)

async function showMore() {
  if (!hasHidden.value) {
    await props.loadMore?.()
  }
  limit.value = props.entities.length
}

const countOf = (operation: string) => props.entities.filter((c) => key(c) === operation).length
const sums = computed(() => props.entities.length === props.total
  ? { created: countOf('create'), updated: countOf('update'), deleted: countOf('delete') }
  : props.counts)

/** Puts the name of each entity before its ID. */
const withNames = (f: FieldChange, shown: string) =>
  Object.entries(f.names ?? {}).reduce((result, [id, name]) => result.replaceAll(id, () => `${name} (${id})`), shown)
const text = (f: FieldChange, v: unknown) => v === undefined || v === null
  ? 'not set'
  : f.secret && v === '******' ? '(secret)' : typeof v === 'string' ? v : JSON.stringify(v)
const hasLines = (f: FieldChange) => !f.secret && [f.before, f.after].some((v) => typeof v === 'string' && v.includes('\n'))
</script>

<template>
  <div
    aria-live="polite"
    class="changes"
    data-testid="changes"
  >
    <p v-if="!total">
      {{ none ?? 'No changes.' }}
    </p>
    <p v-else-if="sums">
      <b>{{ count(sums.created) }} new, {{ count(sums.updated) }} changed, {{ count(sums.deleted) }} removed.</b>
    </p>
    <p v-else>
      <b>{{ count(total) }} changes.</b>
    </p>
    <ChangeImpact
      v-if="total"
      :impact="impact"
      :lockout="lockout"
    />
    <ChangeEffect
      v-if="effect && total"
      :effect="effect"
    />
    <details
      v-for="(c, i) in shown"
      :key="`${c.kind} ${c.id}`"
      :data-testid="`change-${c.name ?? c.id}`"
      :open="shown.length < 6 || (c.operation !== 'create' && i < 5)"
    >
      <summary>
        <KBadge :appearance="tones[key(c)]">
          {{ operationLabels[key(c)] }}
        </KBadge>
        {{ subjectOf(c) }}
        <span v-if="c.workspace && c.workspace !== 'default'"> in {{ c.workspace }}</span>
        <span
          v-for="warning in warningsOf(c)"
          :key="warning"
          class="caution"
        >Warning: {{ warning }}</span>
      </summary>
      <dl v-if="c.fields?.length">
        <template
          v-for="f in c.fields"
          :key="f.field"
        >
          <dt>{{ f.field }}</dt>
          <dd
            v-if="hasLines(f)"
            class="wide"
          >
            <LineChanges
              :after="String(f.after ?? '')"
              :before="String(f.before ?? '')"
            />
          </dd>
          <dd v-else>
            <del v-if="c.operation !== 'create'"><span class="sluice-hidden">before: </span>{{ withNames(f, text(f, f.before)) }}</del>
            <ins v-if="c.operation !== 'delete'"><span class="sluice-hidden">after: </span>{{ withNames(f, text(f, f.after)) }}</ins>
          </dd>
        </template>
      </dl>
      <p v-else>
        {{ c.id }}
      </p>
      <p
        v-for="note in c.notes"
        :key="note"
        class="note"
      >
        {{ note }}
      </p>
    </details>
    <p v-if="shown.length < total">
      Showing {{ count(shown.length) }} of {{ count(total) }} changes.
      <KButton
        v-if="hasHidden || loadMore"
        appearance="secondary"
        size="small"
        @click="showMore"
      >
        {{ entities.length === total ? 'Show all' : 'Show more' }}
      </KButton>
    </p>
  </div>
</template>

<style scoped>
.changes {
  display: grid;
  gap: 6px;
  width: 100%;
}

p {
  margin: 0;
}

details {
  border: 1px solid var(--kui-color-border);
  border-radius: 6px;
  min-width: 0;
  padding: 6px 10px;
}

summary {
  cursor: pointer;
  overflow-wrap: anywhere;
}

.caution {
  color: var(--kui-color-text-danger);
  display: block;
}

.note {
  color: var(--kui-color-text-neutral-strong);
  font-size: 13px;
}

dl {
  display: grid;
  font-size: 13px;
  gap: 2px 16px;
  grid-template-columns: minmax(100px, max-content) minmax(0, 1fr);
  margin: 8px 0 2px;
}

dt {
  color: var(--kui-color-text-neutral-strong);
  overflow-wrap: anywhere;
}

dd {
  margin: 0;
  overflow-wrap: anywhere;
}

.wide {
  grid-column: 1 / -1;
}

del {
  color: var(--kui-color-text-danger);
  margin-right: 8px;
}

ins {
  color: var(--kui-color-text-success);
  text-decoration: none;
}
</style>

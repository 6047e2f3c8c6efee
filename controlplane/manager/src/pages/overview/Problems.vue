<script setup lang="ts">
// What needs attention, most serious first.
import { computed, ref, shallowRef, watch } from 'vue'
import type { DataPlane, RouteCollision, TrafficGroup, UnhealthyTarget } from '@/api/fleet'
import EntityLink from '@/components/EntityLink.vue'
import StatusText from '@/components/StatusText.vue'
import { plural } from '@/format'
import { colliding, failingServices, heldBack, nodeProblems, unhealthy } from './findProblems'

const props = defineProps<{ services?: TrafficGroup[], targets?: UnhealthyTarget[], nodes?: DataPlane[], collisions?: RouteCollision[], error: string }>()

const previous = shallowRef<DataPlane[]>([])
watch(() => props.nodes, (_, before) => { previous.value = before ?? [] })

// Each kind shows its first few problems, so that many of one kind do not hide the others.
const perKind = 4
const all = ref(false)
const kinds = computed(() => [
  failingServices(props.services ?? []), unhealthy(props.targets ?? []), heldBack(props.nodes ?? []), nodeProblems(props.nodes ?? [], previous.value),
  colliding(props.collisions ?? []),
].map(badFirst))
const total = computed(() => kinds.value.flat().length)
const shown = computed(() => badFirst(kinds.value.flatMap((list) => all.value ? list : list.slice(0, perKind))))
function badFirst<T extends { tone: string }>(list: T[]): T[] {
  return list.sort((a, b) => Number(b.tone === 'bad') - Number(a.tone === 'bad'))
}
</script>

<template>
  <section
    class="problems"
    data-testid="overview-problems"
  >
    <KAlert
      v-if="error"
      appearance="warning"
      :message="`Some problems may be missing. ${error}`"
    />
    <div
      v-if="total"
      class="sluice-panel list"
      :class="shown[0]?.tone"
    >
      <h2>{{ plural(total, 'problem') }}</h2>
      <ul>
        <li
          v-for="p in shown"
          :key="p.key"
        >
          <StatusText :tone="p.tone">{{ p.title }}</StatusText>
          <span class="subject">
            <template v-if="typeof p.subject === 'string'">{{ p.subject }}</template>
            <EntityLink
              v-else
              v-bind="p.subject"
            />
          </span>
          <span class="detail">{{ p.detail }}</span>
          <router-link
            v-if="p.more"
            :to="p.more.to"
          >
            {{ p.more.text }}
          </router-link>
        </li>
      </ul>
      <KButton
        v-if="total > shown.length"
        appearance="tertiary"
        size="small"
        @click="all = true"
      >
        Show {{ total - shown.length }} more
      </KButton>
    </div>
    <StatusText
      v-else-if="services?.length && targets && !error"
      tone="good"
    >
      No problems found.
    </StatusText>
  </section>
</template>

<style scoped>
.problems {
  margin-bottom: 16px;
}

.list.bad {
  border-left: 3px solid var(--sluice-series-5);
}

.list.warning {
  border-left: 3px solid var(--sluice-series-2);
}

h2 {
  font-size: 16px;
  margin: 0 0 4px;
}

ul {
  list-style: none;
  margin: 0;
  padding: 0;
}

li {
  align-items: start;
  border-top: 1px solid var(--kui-color-border);
  display: grid;
  font-size: 13px;
  gap: 2px 12px;
  grid-template-columns: 160px minmax(0, 1fr) minmax(0, 2.5fr) 110px;
  overflow-wrap: anywhere;
  padding: 6px 0;
}

.subject {
  font-weight: 600;
}

@media (max-width: 760px) {
  li {
    grid-template-columns: auto minmax(0, 1fr);
  }

  .detail,
  .detail + * {
    grid-column: 1 / -1;
  }
}
</style>

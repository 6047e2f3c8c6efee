<script setup lang="ts">
// The recent traffic that a dry run reports for the routes it would change.
import type { Impact } from '@/components/changes/changes'
import { plural, requestRange } from '@/format'

const props = defineProps<{ impact: Impact }>()
const busiest = () => (props.impact.routes ?? [])
  .filter((r) => r.requests)
  .slice(0, 5)
  .map((r) => `${r.name ?? r.id} (${plural(r.requests, 'request')})`)
  .join(', ')
</script>

<template>
  <KAlert
    :appearance="impact.requests || impact.uncounted ? 'warning' : 'info'"
    data-testid="change-impact"
  >
    The affected routes received <b>{{ requestRange(impact.requests, impact.uncounted) }}</b>
    in the last {{ plural(Math.round(impact.window_seconds / 60), 'minute') }}.
    <template v-if="impact.uncounted">Not every route is counted separately. </template>
    <template v-if="busiest()">Busiest: {{ busiest() }}.</template>
  </KAlert>
</template>

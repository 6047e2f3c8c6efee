<script setup lang="ts">
// The recorded callers whom a dry run would refuse, and how far that list can be trusted.
import { computed } from 'vue'
import type { Lockout, LockoutCaller, LockoutList, LockoutRoute } from '@/components/changes/changes'
import { count, moment, plural, relative } from '@/format'

const props = defineProps<{ lockout: Lockout }>()
const shownCallers = 10

const lists = computed(() => [
  { ...props.lockout.refused, outcome: 'would be refused' },
  { ...props.lockout.may_be_refused, outcome: 'may be refused, depending on the requests sent' },
].filter((list) => list.total))

function subjectOf({ consumers, anonymous }: LockoutList) {
  if (anonymous) {
    return `${consumers ? `${plural(consumers, 'consumer')} and anonymous` : 'Anonymous'} callers of these routes`
  }
  return `${plural(consumers, 'consumer')} who ${consumers === 1 ? 'calls' : 'call'} these routes`
}

const routeOf = ({ id, name, workspace }: LockoutRoute) => `${workspace === 'default' ? '' : `${workspace}/`}${name ?? id}`
const consumerOf = ({ consumer }: LockoutCaller) =>
  consumer ? consumer.username ?? consumer.custom_id ?? consumer.id : 'Anonymous callers'
const callsOf = ({ calls }: LockoutCaller) => calls < 100 ? plural(calls, 'call') : `about ${plural(Number(calls.toPrecision(2)), 'call')}`
const routesOf = (routes: LockoutRoute[], total: number) =>
  routes.map(routeOf).join(', ') + (total > routes.length ? ` and ${plural(total - routes.length, 'more route')}` : '')
</script>

<template>
  <KAlert
    :appearance="lists.length ? 'danger' : 'warning'"
    class="lockout"
    data-testid="change-lockout"
  >
    <p v-if="lockout.unavailable">Cannot say whom this would refuse: {{ lockout.unavailable }}.</p>
    <template v-else>
      <template
        v-for="list in lists"
        :key="list.outcome"
      >
        <p><b>{{ subjectOf(list) }} {{ list.outcome }}:</b></p>
        <ul>
          <li
            v-for="caller in list.callers.slice(0, shownCallers)"
            :key="`${caller.consumer?.id} ${caller.route.id}`"
          >
            <b>{{ consumerOf(caller) }}</b> on {{ routeOf(caller.route) }}:
            {{ caller.taken_by ? `goes to route ${routeOf(caller.taken_by)}: ` : '' }}{{ caller.reason }}.
            Last call {{ relative(caller.last_call_at) }}, {{ callsOf(caller) }}.
          </li>
          <li v-if="list.total > shownCallers">And {{ count(list.total - shownCallers) }} more.</li>
        </ul>
      </template>
      <p
        v-for="takeover in lockout.takeovers"
        :key="takeover.route.id"
      >
        Route {{ routeOf(takeover.taken_by) }} takes the requests of {{ routeOf(takeover.route) }}, last called {{ relative(takeover.last_call_at) }}.
      </p>
      <p
        v-for="{ guard, routes, total } in lockout.unjudged"
        :key="guard"
      >
        Cannot be judged: {{ guard }} on {{ routesOf(routes, total) }}.
      </p>
      <p>
        <template v-if="lockout.recorded_since">Calls are recorded since {{ moment(lockout.recorded_since) }}; the last minute may be missing. </template>
        <template v-else-if="!lockout.incomplete">This narrows access, and no calls are recorded yet. </template>
        <template v-if="lockout.record_full">The record is full, and may lack callers. </template>
        <template v-if="lockout.restricted">Only the consumers whose usage you may read are judged. </template>
        <template v-if="lockout.incomplete">The time ran out before all callers were judged.</template>
      </p>
    </template>
  </KAlert>
</template>

<style scoped>
.lockout {
  margin-bottom: 8px;
  overflow-wrap: anywhere;
}

.lockout p {
  margin: 2px 0;
}

ul {
  margin: 4px 0 8px;
  padding-left: 20px;
}
</style>

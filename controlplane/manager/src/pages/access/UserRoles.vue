<script setup lang="ts">
import { useRoute } from 'vue-router'
import { adminAPI, listAll, messageOf } from '@/api/client'
import { may } from '@/api/rights'
import PageHeader from '@/components/PageHeader.vue'
import PlainTable from '@/components/PlainTable.vue'
import { useNotify } from '@/composables/useNotify'
import { usePolling } from '@/composables/usePolling'
import type { Role } from './role'

const path = `rbac/users/${encodeURIComponent(String(useRoute().params.id))}/roles`
const { done, failed } = useNotify()
const { data, error, refresh } = usePolling(async () => {
  const [{ user, roles }, all] = await Promise.all([adminAPI.get<{ user: { name: string }, roles: Role[] }>(path), listAll<Role>('rbac/roles')])
  const assigned = new Set(roles.map((role) => role.id))
  return { user, assigned, roles: [...roles, ...all.filter((role) => !assigned.has(role.id))].sort((a, b) => a.name.localeCompare(b.name)) }
}, 30_000)
const has = (role: Role) => data.value?.assigned.has(role.id)

async function toggle(role: Role) {
  const body = { roles: [role.id] }
  const remove = has(role)
  try {
    await (remove ? adminAPI.delete(path, { data: body }) : adminAPI.post(path, body))
    done(`The role "${role.name}" was ${remove ? 'removed' : 'assigned'}.`)
  } catch (failure) {
    failed(messageOf(failure))
  }
  await refresh()
}
</script>

<template>
  <PageHeader
    about="Role changes apply to the user's next request."
    :title="`User: ${data?.user.name ?? ''}`"
  >
    <KButton
      appearance="tertiary"
      :to="{ name: 'rbac/users' }"
    >
      Back
    </KButton>
  </PageHeader>
  <KAlert
    v-if="error"
    appearance="danger"
    :message="error"
  />
  <PlainTable
    v-if="data"
    caption="Roles of this user"
  >
    <template #head>
      <tr>
        <th scope="col">Role</th>
        <th scope="col">Comment</th>
        <th scope="col">Status</th>
        <th scope="col"><span class="sluice-hidden">Actions</span></th>
      </tr>
    </template>
    <tr
      v-for="role in data.roles"
      :key="role.id"
    >
      <th scope="row"><router-link :to="{ name: 'rbac/roles-detail', params: { id: role.id } }">{{ role.name }}</router-link></th>
      <td>{{ role.comment ?? '–' }}</td>
      <td>
        <KBadge
          v-if="has(role)"
          appearance="success"
        >
          assigned
        </KBadge>
      </td>
      <td>
        <KButton
          v-if="may('rbac', has(role) ? 'delete' : 'create')"
          appearance="secondary"
          :aria-label="`${has(role) ? 'Remove' : 'Assign'} ${role.name}`"
          size="small"
          @click="toggle(role)"
        >
          {{ has(role) ? 'Remove' : 'Assign' }}
        </KButton>
      </td>
    </tr>
  </PlainTable>
</template>

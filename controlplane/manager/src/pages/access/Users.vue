<script setup lang="ts">
import { workspace } from '@/api/client'
import { caller } from '@/api/rights'
import PageHeader from '@/components/PageHeader.vue'
import { commentField, nameField, type FormField } from '@/components/records/records'
import RecordTable from '@/components/records/RecordTable.vue'

const fields: FormField[] = [
  nameField,
  { name: 'user_token', label: 'Token', required: true, encrypted: true, description: 'Use a long random value. It cannot be shown again.' },
  { name: 'enabled', label: 'Enabled', type: 'boolean' },
  commentField,
]
</script>

<template>
  <PageHeader
    :about="`RBAC users of workspace ${workspace}. Open a user to assign roles.`"
    title="Users"
  />
  <KAlert
    v-if="caller && !caller.enforced"
    appearance="warning"
    message="RBAC is not enforced. Set enforce_rbac = on to require a token."
  />
  <RecordTable
    v-slot="{ row }"
    area="rbac"
    delete-warning="The user's token stops working immediately."
    :fields="fields"
    noun="user"
    path="rbac/users"
    schema="rbac_users"
  >
    <router-link :to="{ name: 'rbac/users-detail', params: { id: String(row.id) } }">{{ row.name }}</router-link>
  </RecordTable>
</template>

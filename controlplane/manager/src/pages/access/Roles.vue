<script setup lang="ts">
import { workspace } from '@/api/client'
import PageHeader from '@/components/PageHeader.vue'
import { commentField, nameField } from '@/components/records/records'
import RecordTable from '@/components/records/RecordTable.vue'
</script>

<template>
  <PageHeader
    :about="`RBAC roles of workspace ${workspace}. Open a role to see its rules.`"
    title="Roles"
  />
  <RecordTable
    v-slot="{ row }"
    area="rbac"
    delete-warning="Its rules, including those that deny access, stop applying immediately."
    :fields="[nameField, commentField]"
    :locked="(role) => !!role.builtin"
    noun="role"
    path="rbac/roles"
    schema="rbac_roles"
  >
    <router-link :to="{ name: 'rbac/roles-detail', params: { id: String(row.id) } }">{{ row.name }}</router-link>
    <small v-if="row.builtin"> (built-in)</small>
  </RecordTable>
</template>

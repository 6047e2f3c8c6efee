<script setup lang="ts">
import PageHeader from '@/components/PageHeader.vue'
import { commentField, nameField } from '@/components/records/records'
import RecordTable from '@/components/records/RecordTable.vue'
</script>

<template>
  <PageHeader
    about="Name a group as your identity provider does, and open it to give its members roles."
    title="Admin Groups"
  />
  <RecordTable
    v-slot="{ row }"
    area="security"
    delete-warning="Its members lose its roles immediately."
    :fields="[nameField, commentField]"
    noun="group"
    path="groups"
  >
    <router-link :to="{ name: 'groups-detail', params: { id: String(row.id) } }">{{ row.name }}</router-link>
  </RecordTable>
</template>

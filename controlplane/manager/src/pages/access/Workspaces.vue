<script setup lang="ts">
import { defaultWorkspace, saveWorkspace, workspace } from '@/api/client'
import PageHeader from '@/components/PageHeader.vue'
import { commentField, nameField } from '@/components/records/records'
import RecordTable from '@/components/records/RecordTable.vue'
import { loadWorkspaceNames, workspaceURL } from '@/workspace'

const fields = [{ ...nameField, immutable: true }, commentField]
</script>

<template>
  <PageHeader
    about="Workspaces separate the entities, users and roles of different teams. To edit or delete the current workspace, switch to another one."
    title="Workspaces"
  />
  <RecordTable
    v-slot="{ row }"
    area="workspaces"
    delete-warning="It must not contain any entities. Its tokens, users and roles are deleted with it."
    :fields="fields"
    global
    :locked="(w) => w.name === defaultWorkspace || w.name === workspace"
    noun="workspace"
    path="workspaces"
    @changed="loadWorkspaceNames"
  >
    <a
      :href="workspaceURL(String(row.name))"
      @click="saveWorkspace(String(row.name))"
    >{{ row.name }}</a>
  </RecordTable>
</template>
